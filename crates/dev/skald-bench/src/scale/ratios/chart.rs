//! Processes with the configuration, the variables and the memory limit that the Helm chart gives their pods.

use crate::Result;
use integration_tests::Server;
use serde_json::Value;
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// The objects of a rendered chart.
pub struct Chart(Vec<Value>);

impl Chart {
    pub fn render(values: &Value) -> Result<Self> {
        let folder = output_of(&mut Command::new(format!("{ROOT}/scripts/install/helm.sh")))?;
        let file = tempfile::NamedTempFile::new()?;
        serde_json::to_writer(&file, values)?;
        let mut helm = Command::new(format!("{}/helm", folder.trim()));
        helm.args(["template", "skald", &format!("{ROOT}/helm/skald"), "--values"]).arg(file.path());
        Ok(Chart(serde_saphyr::from_multiple(&output_of(&mut helm)?)?))
    }

    /// A process that is not started yet. If several workloads run `program`, as the zones do, the numbers go to them in turn.
    pub fn process(&self, program: &'static str, number: usize) -> Result<Server> {
        let containers = self.0.iter().map(|object| &object["spec"]["template"]["spec"]["containers"][0]);
        let containers = containers.filter(|container| container["command"][0] == program);
        let container = containers.cycle().nth(number).ok_or_else(|| format!("the chart does not run {program}"))?;
        let memory = container["resources"]["limits"]["memory"].as_str().ok_or("a container has no memory limit")?;
        let mut server = Server::stopped(self.file("skald.yaml")?).of(program).variable("SKALD_MEMORY_LIMIT", &format!("{memory}B"));
        std::fs::write(server.path().join("overrides.yaml"), self.file("overrides.yaml")?)?;
        for variable in container["env"].as_array().into_iter().flatten() {
            // Kubernetes fills in the others, such as the pod's address.
            if let Some((name, value)) = variable["name"].as_str().zip(variable["value"].as_str()) {
                server = server.variable(name, value);
            }
        }
        Ok(server)
    }

    fn file(&self, name: &str) -> Result<&str> {
        Ok(self.0.iter().find_map(|object| object["data"][name].as_str()).ok_or_else(|| format!("the chart renders no {name}"))?)
    }
}

fn output_of(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    if !output.status.success() {
        return Err(format!("{command:?} failed: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}
