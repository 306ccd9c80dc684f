import Foundation
import Testing

extension ContinuityTests {
    /// A bind mount refers to one inode, and `swarmd` recreates its socket file at each start.
    @Test func aMountedAPISocketWorksAfterEachDaemonRestart() throws {
        let lab = try #require(Lab.current)
        // Docker's socket path does not exist on this machine. The container uses the machine's curl.
        var options = ["--mount", "type=bind,src=/var/run/docker.sock,dst=/run/docker.sock"]
        for folder in ["/usr", "/lib", "/lib64"] where FileManager.default.fileExists(atPath: folder) {
            options += ["--mount", "type=bind,src=\(folder),dst=\(folder),ro"]
        }
        options += ["box:1", "sleep", "1000"]
        try NetworkChecks(lab: lab).create("asked", ["--constraint", "node.hostname==n1"] + options)
        try lab.exec("n1", ["swarmctl", "run", "-d", "--name", "asking"] + options).succeed()
        let plain = try lab.on("n1", "inspect", "--format", "{{.State.Pid}}", "asking")
        let containers = [plain, try lab.processID(of: "asked", on: "n1")]
        func ask(_ pid: String) throws -> Command.Result {
            let request = ["curl", "-sS", "--max-time", "10", "--unix-socket", "/run/docker.sock", "http://node/_ping"]
            return try lab.exec("n1", ["nsenter", "--target", pid, "--mount", "--"] + request)
        }
        func expectAnswers(_ moment: String) throws {
            for pid in containers {
                try lab.waitUntil("the API answers in a container \(moment)") { try ask(pid).output == "OK" }
            }
        }
        try expectAnswers("at first")
        let refused: Int32 = 7
        for signal in ["TERM", "KILL", "KILL"] {
            try lab.exec("n1", ["sh", "-c", "kill -\(signal) $(cat \(lab.folder)/n1/swarmd.pid)"]).succeed()
            for pid in containers {
                try lab.waitUntil("containers are refused, not held up") { try ask(pid).status == refused }
            }
            try lab.lab("start", "n1")
            try expectAnswers("after SIG\(signal)")
        }
        let status = try lab.exec("n1", ["stat", "-c", "%U:%G %a", "/run/swarm/swarm.sock"])
        #expect(status.output == "root:root 660\n")
        try lab.on("n1", "rm", "-f", "asking")
        try lab.on("n1", "service", "rm", "asked")
    }
}
