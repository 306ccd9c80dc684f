import Glibc
import HostCheck
import LinuxSystem
import Operations

extension HostReader {
    /// EX_USAGE of an older swarmd, and EX_TEMPFAIL.
    private static let undecidedCodes: Set<Int32> = [64, 75]

    /// Lets swarmd's program start a container whose files are in `folder`.
    static func trial(in folder: String) -> HostReadings.Trial {
        let programs = [CurrentProcess.folder, "/usr/local/bin", "/usr/bin"].first {
            File.exists($0 + "/swarmd") && File.exists($0 + "/container-init")
        }
        guard let programs else { return .undecided(reason: "swarmd and container-init are not installed") }
        do throws(Errno) {
            let null = try File.open("/dev/null", O_RDWR)
            let output = try File.inMemory(named: "output", [])
            let child = try ChildProcess.spawn(
                command: [programs + "/swarmd", "--try-container", folder],
                descriptors: [null.number, output.number, output.number])
            let code = try ChildProcess.wait(child).exitCode
            if code == 0 { return .passed }
            let said = text(output.path).split(separator: "\n").first.map(String.init) ?? "swarmd exited with \(code)"
            return undecidedCodes.contains(code) ? .undecided(reason: said) : .failed(reason: said)
        } catch { return .failed(reason: "cannot run \(programs)/swarmd: \(error)") }
    }

    /// A container's host may forbid a device whose file exists.
    static func hasTUNDevice(isRoot: Bool) -> Bool {
        isRoot ? (try? File.open("/dev/net/tun", O_RDWR).close()) != nil : File.exists("/dev/net/tun")
    }
}
