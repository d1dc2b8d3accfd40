//! Completion scripts for shells: `skald --completion-script-bash`.

use super::args;
use clap_complete::Shell;
use std::ffi::OsString;
use std::path::Path;

/// The completion script, if the arguments request one. It applies to the name the program was invoked with.
pub fn script(arguments: &[OsString]) -> Option<Vec<u8>> {
    let [program, flag] = arguments else { return None };
    let shell = match flag.to_str()?.strip_prefix("--completion-script-")? {
        "bash" => Shell::Bash,
        "zsh" => Shell::Zsh,
        "fish" => Shell::Fish,
        _ => return None,
    };
    let name = Path::new(program).file_name()?.to_str()?;
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut args::command(), name, &mut script);
    Some(script)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(arguments: &[&str]) -> Option<String> {
        let arguments: Vec<OsString> = arguments.iter().map(OsString::from).collect();
        script(&arguments).map(|script| String::from_utf8(script).expect("text"))
    }

    #[test]
    fn each_shell_has_a_script_for_the_name_of_the_program() {
        for (shell, begin) in [("bash", "_logcli()"), ("zsh", "#compdef logcli"), ("fish", "complete -c logcli")] {
            let script = ask(&["/usr/bin/logcli", &format!("--completion-script-{shell}")]).expect(shell);
            assert!(script.contains("whoami") && script.contains("expires"), "{shell}");
            assert!(script.contains(begin) && script.contains("detected-fields") && script.contains("part-path-prefix"), "{shell}");
        }
        assert_eq!(ask(&["skald", "--completion-script-tcsh"]), None);
        assert_eq!(ask(&["skald", "query", "--completion-script-bash"]), None);
    }
}
