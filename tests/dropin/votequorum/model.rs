//! The functions of 8.1.0 with a daemon that does not have them.

use quorate_testkit::compare::{assert_same, run};
use quorate_testkit::{CProgram, Cluster, Library, Load};

#[quorate_testkit::test("cluster dropin")]
fn model_initialize_returns_documented_results() {
    let program = CProgram::new("model").source("tests/dropin/votequorum/model.c");
    let program = program.ours().link("votequorum").build();
    let cluster = Cluster::on_any_transport().start();
    let printed = run(cluster.node(1), &program, &[], Library::Ours, Load::Path);
    assert_same("documented and ours", DOCUMENTED, &printed);
}

const DOCUMENTED: &str = "unknown model CS_ERR_INVALID_PARAM untouched\n\
    no handle CS_ERR_INVALID_PARAM\n\
    no model CS_OK finalize CS_OK\n\
    model CS_OK\n\
    track CS_OK\n\
    \x20 event nodes context=0x1 ring=1.+0 nodes=1\n\
    \x20 event quorum context=0x1 quorate=1 nodes=1:1\n\
    dispatch CS_OK\n\
    get CS_ERR_INVALID_PARAM untouched\n\
    get into nothing CS_ERR_INVALID_PARAM CS_ERR_INVALID_PARAM\n\
    set CS_ERR_INVALID_PARAM\n\
    set nothing CS_ERR_INVALID_PARAM\n\
    set most CS_ERR_INVALID_PARAM\n\
    set too much CS_ERR_INVALID_PARAM\n\
    bad handle CS_ERR_BAD_HANDLE CS_ERR_BAD_HANDLE\n\
    finalize CS_OK\n";
