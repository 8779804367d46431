//! The command `quorate`: a file for each subcommand, and for what all of them must handle.

mod check;
pub(crate) mod check_advice;
pub(crate) mod check_files;
mod check_table;
mod comforts;
mod confinement;
mod ctl;
mod environment;
mod escapes;
mod fence;
mod files;
mod libraries;
mod manual;
mod older_daemons;
mod processes;
mod real;
mod record;
mod replay;
mod run;
mod search;
pub(crate) mod serve;
mod timeline;
mod watch;

pub(crate) fn run_all(suite: &mut quorate_testkit::Suite) {
    check::run_all(suite);
    check_advice::run_all(suite);
    check_table::run_all(suite);
    comforts::run_all(suite);
    confinement::run_all(suite);
    ctl::run_all(suite);
    environment::run_all(suite);
    escapes::run_all(suite);
    fence::run_all(suite);
    files::run_all(suite);
    libraries::run_all(suite);
    manual::run_all(suite);
    older_daemons::run_all(suite);
    processes::run_all(suite);
    real::run_all(suite);
    record::run_all(suite);
    replay::run_all(suite);
    run::run_all(suite);
    search::run_all(suite);
    serve::run_all(suite);
    timeline::run_all(suite);
    watch::run_all(suite);
}
