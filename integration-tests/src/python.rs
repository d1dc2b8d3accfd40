use std::path::Path;
use std::process::Command;

/// A command for a script in `integration-tests/python`. Installs the OpenTelemetry packages if needed.
#[track_caller]
pub fn python(script: &str) -> Command {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let output = Command::new(here.join("../scripts/otlp-exporter.sh")).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "the packages of OpenTelemetry for Python cannot be installed: {said}");
    let mut command = Command::new("python3");
    command.arg(here.join("python").join(script)).env("PYTHONPATH", String::from_utf8_lossy(&output.stdout).trim());
    command
}
