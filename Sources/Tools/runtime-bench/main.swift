// Benchmarks the container runtime without a daemon. For each input line it creates a container, runs /bin/true,
// removes the container, and prints the milliseconds taken.
import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Primitives

let arguments = Array(CommandLine.arguments.dropFirst())
guard arguments.count == 4 else {
    print("usage: runtime-bench CONTAINER-INIT FOLDER CGROUP ROOT")
    exit(2)
}
do {
    let runtime = try ContainerRuntime(
        RuntimeSettings(
            stateFolder: arguments[1] + "/state", runFolder: arguments[1] + "/run", cgroupParent: arguments[2],
            initPath: arguments[0]))
    var configuration = ContainerConfiguration(id: "bench", layers: [arguments[3]], arguments: ["/bin/true"])
    configuration.isTransient = true
    configuration.seccompFilter = try await SeccompFilters().containerDefault(
        Set(configuration.capabilities.memberNames))
    while readLine() != nil {
        let started = Clock.now
        let container = try await runtime.create(configuration)
        try await container.start()
        let exit = try await container.wait()
        try await container.remove()
        let took = (Clock.now - started) / .milliseconds(1)
        guard exit.exitCode == 0 else { throw Failure(.internal, "/bin/true ended with \(exit.exitCode)") }
        print(took)
        fflush(nil)
    }
} catch {
    print("runtime-bench: \(error)")
    exit(1)
}
