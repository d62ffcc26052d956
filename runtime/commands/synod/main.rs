//! The binary `synod`: the command line, the node (`up`, `run`), and the engine and monitor processes.

fn main() -> std::process::ExitCode {
    synod::main()
}
