//! The example of the guide.

use quorate_test::{Cluster, client::Quorum};

#[test]
fn minority_loses_quorum() -> quorate_test::Result {
    let cluster = Cluster::start(3)?;
    let quorum = Quorum::connect(&cluster.node(1).options()?)?;
    cluster.partition(&[&[1], &[2, 3]])?;
    cluster.wait_idle()?;
    assert!(!quorum.quorate()?);
    Ok(())
}
