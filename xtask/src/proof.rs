//! The proofs in `tests/verification/proof`.

use anyhow::Result;

use crate::{
    report::Report,
    setup::{Z3, proof_rustc},
    shell::{command, run},
};

/// Runs both proofs, each with its planted flaws.
pub(crate) fn steps(report: &mut Report) {
    report.step("proof: the protocol", protocol);
    report.step("proof: the deadline arithmetic", arithmetic);
}

fn protocol() -> Result<()> {
    run(command(Z3.program("python")).arg("tests/verification/proof/prove_protocol.py"))
}

fn arithmetic() -> Result<()> {
    let mut python = command(Z3.program("python"));
    run(python.arg("tests/verification/proof/prove_arithmetic.py").env("RUSTC", proof_rustc()?))
}
