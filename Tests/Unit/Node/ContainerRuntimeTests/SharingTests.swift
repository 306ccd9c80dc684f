import ContainerRuntime
import Glibc
import LaunchProtocol
import LinuxSystem
import Testing

extension ContainerLaneTests {
    /// Containers that share namespaces, and containers that are restarted.
    @Suite(.serialized) struct Sharing {
        @Test func aContainerSharesAnothersNamespacesAndExitsIndependently() async throws {
            let fixture = try Fixture("shared")
            let first = try await fixture.runtime.create(
                try fixture.configuration("first", ["sh", "-c", "echo shared >/dev/shm/text; exec sleep 1111"]))
            try await first.start()
            var configuration = try fixture.configuration(
                "second",
                [
                    "sh", "-c",
                    "cat /dev/shm/text; hostname; readlink /proc/self/ns/net; ps -o args | grep -c '^sleep 1111'; "
                        + "sleep 2222 & read line",
                ])
            configuration.hostname = "other"
            configuration.keepsInputOpen = true
            configuration.namespaces.network = .ofProcess(first.pid)
            configuration.namespaces.process = .ofProcess(first.pid)
            configuration.namespaces.interProcess = .ofProcess(first.pid)
            configuration.namespaces.hostname = .ofProcess(first.pid)
            let second = try await fixture.runtime.create(configuration)
            try await second.start()
            func programs() async throws -> Set<String> {
                let list = try await first.exec(["ps", "-o", "args"], timeout: .seconds(60))
                return Set(String(decoding: list.output, as: UTF8.self).split(separator: "\n").map(String.init))
            }
            try await eventually("both are seen") { try await programs().isSuperset(of: ["sleep 1111", "sleep 2222"]) }
            let network = try await first.exec(["readlink", "/proc/self/ns/net"], timeout: .seconds(60))
            #expect(
                try await fixture.text(of: second.log)
                    == "shared\nbox\n" + String(decoding: network.output, as: UTF8.self) + "1\n")
            let other = try await second.exec(["hostname"], timeout: .seconds(60))
            #expect(other.output == Array("box\n".utf8))
            // The second container's processes end with it, although its pid namespace lives on.
            let process = try #require(try await second.processes().last)
            #expect(process != second.pid)
            let client = try ByteStream(try await second.attach(input: true, output: false, error: false))
            try await client.write([10])
            #expect(try await second.wait().exitCode == 0)
            let left = try await programs()
            #expect(left.contains("sleep 1111") && !left.contains("sleep 2222"))
            try await second.remove()
            try await first.remove()
        }

        /// As with `--network container:NAME`: the container has its own pid namespace and does not see the other's
        /// processes.
        @Test func aContainerSharesAnothersNetworkButNotItsPIDNamespace() async throws {
            let fixture = try Fixture("joined")
            let first = try await fixture.runtime.create(try fixture.configuration("first", ["sleep", "1000"]))
            try await first.start()
            let network = try await first.exec(["readlink", "/proc/self/ns/net"], timeout: .seconds(60))
            let (record, output) = try await fixture.run(
                "second", "readlink /proc/self/ns/net; ps -o args | grep -c '^sleep'"
            ) {
                $0.namespaces.network = .ofProcess(first.pid)
                $0.namespaces.interProcess = .ofProcess(first.pid)
            }
            #expect(output == String(decoding: network.output, as: UTF8.self) + "0\n", "\(record)")
            try await first.remove()
        }

        @Test func aContainerCanBeInTheNodesNamespaces() async throws {
            let fixture = try Fixture("host")
            var name = utsname()
            uname(&name)
            let (record, output) = try await fixture.run(
                "host", "for n in net ipc uts pid; do readlink /proc/self/ns/$n; done; touch /sys/fs/cgroup/x 2>&1"
            ) {
                $0.namespaces.network = .host
                $0.namespaces.process = .host
                $0.namespaces.interProcess = .host
                $0.namespaces.hostname = .host
            }
            #expect(record.exitCode != 0)
            var buffer = [UInt8](repeating: 0, count: 64)
            let own = ["net", "ipc", "uts", "pid"].map { kind in
                let count = buffer.withUnsafeMutableBytes { bytes in
                    bytes.withMemoryRebound(to: CChar.self) {
                        $0.baseAddress.map { readlink("/proc/self/ns/\(kind)", $0, 64) } ?? 0
                    }
                }
                return String(decoding: buffer.prefix(count), as: UTF8.self)
            }
            #expect(output.split(separator: "\n").prefix(4).map(String.init) == own)
            var after = utsname()
            uname(&after)
            #expect(
                withUnsafeBytes(of: name.nodename) { Array($0) } == withUnsafeBytes(of: after.nodename) { Array($0) })
        }

        @Test func aMappedDeviceReplacesTheDefaultOne() async throws {
            let fixture = try Fixture("device")
            var configuration = try fixture.configuration("device", ["sleep", "1000"])
            configuration.devices = [LaunchDevice(path: "/dev/full", isBlock: false, major: 1, minor: 3, mode: 0o666)]
            let container = try await fixture.runtime.create(configuration)
            try await container.start()
            // The default /dev/full rejects every write; this one is the node's /dev/null.
            let result = try await container.exec(["sh", "-c", "echo text > /dev/full"], timeout: .seconds(60))
            #expect(result.exitCode == 0)
            try await container.remove()
        }

        /// Other containers can write to a volume, so its symlinks are resolved inside the volume.
        @Test func aSubpathMountResolvesSymlinksInsideTheVolume() async throws {
            let fixture = try Fixture("part")
            let folder = fixture.folder + "/volume"
            try File.createFolders(folder + "/logs/web")
            try File.open(folder + "/logs/web/a", O_WRONLY | O_CREAT).write(all: Array("mine\n".utf8))
            #expect(symlink("/logs/web", folder + "/inside") == 0)
            #expect(symlink("../../../../../../etc", folder + "/outside") == 0)
            func run(_ path: String, _ script: String) async throws -> String {
                try await fixture.run("part", script) {
                    $0.mounts = [LaunchMount(.part(of: folder, path: path), target: "/part")]
                }.output
            }
            #expect(try await run("inside", "cat /part/a; echo x > /part/b") == "mine\n")
            #expect(File.exists(folder + "/logs/web/b"))
            #expect(try await run("logs/web/a", "cat /part") == "mine\n")
            for missing in ["outside", "none"] {
                await #expect(throws: LaunchFailure.self) { _ = try await run(missing, "true") }
            }
        }

        @Test func anotherImageIsMountedReadOnly() async throws {
            let fixture = try Fixture("tools")
            let upper = fixture.folder + "/upper"
            try File.createFolders(upper + "/bin")
            try File.open(upper + "/bin/own", O_WRONLY | O_CREAT).write(all: Array("own\n".utf8))
            let layers = [upper, fixture.folder + "/image"]
            let (record, output) = try await fixture.run(
                "tools", "/tools/echo works; cat /tools/own /all/bin/own; (echo x > /tools/x) 2>&1"
            ) {
                $0.mounts = [
                    LaunchMount(.image(layers: layers, path: "bin"), target: "/tools", isReadOnly: true),
                    LaunchMount(.image(layers: layers, path: ""), target: "/all", isReadOnly: true),
                ]
            }
            #expect(
                output == "works\nown\nown\nsh: can't create /tools/x: Read-only file system\n", "\(record)")
        }

        @Test func aStoppedContainerStartsAgainWithWhatItWrote() async throws {
            let fixture = try Fixture("again")
            let configuration = try fixture.configuration(
                "again", ["sh", "-c", "echo x >>/count; wc -l </count; exit 4"])
            for _ in 1...2 {
                let container = try await fixture.runtime.create(configuration, keepsContent: true)
                try await container.start()
                #expect(try await container.wait().exitCode == 4)
            }
            #expect(try await fixture.text(of: fixture.runtime.log(of: "again")) == "1\n2\n")
            // A failed restart does not lose the container's files.
            var broken = configuration
            broken.mounts = [
                LaunchMount(.bind(source: "/nowhere", propagation: .private, isRecursive: false), target: "/data")
            ]
            await #expect(throws: LaunchFailure.self) {
                _ = try await fixture.runtime.create(broken, keepsContent: true)
            }
            #expect(try File.readText(fixture.folder + "/state/again/upper/count") == "x\nx\n")
            try await fixture.runtime.remove("again")
        }

        @Test func aPausedContainerUsesNoCPUAndCanBeKilled() async throws {
            let fixture = try Fixture("paused")
            let container = try await fixture.runtime.create(
                try fixture.configuration("paused", ["sh", "-c", "while :; do echo x; sleep 0.01; done"]))
            try await container.start()
            try await eventually("it writes") { try await !fixture.text(of: container.log).isEmpty }
            try await container.pause()
            #expect(try await container.isPaused())
            let before = try await container.statistics().cpuNanoseconds
            try await Task.sleep(for: .milliseconds(100))
            #expect(try await container.statistics().cpuNanoseconds == before)
            try await container.unpause()
            #expect(try await !container.isPaused())
            try await container.pause()
            #expect(try await container.stop(grace: .milliseconds(100)).exitCode == 137)
            try await container.remove()
        }

        @Test func aWatchdogThawsUnlessItIsDismissed() async throws {
            let fixture = try Fixture("watchdog")
            let container = try await fixture.runtime.create(try fixture.configuration("watched", ["sleep", "1000"]))
            try await container.start()
            func watchdogs() throws -> [String] {
                try File.names(in: "/proc").filter { (try? File.readText("/proc/\($0)/comm")) == "swarm-watchdog\n" }
            }
            /// Releases the watchdog after `body`, which closes its socket as the daemon's exit does.
            func watching(for limit: Duration, _ body: (FreezeWatchdog) async throws -> Void) async throws {
                do {
                    let watchdog = try await fixture.runtime.startWatchdog(of: [container], limit: limit)
                    defer { withExtendedLifetime(watchdog) {} }
                    try await body(watchdog)
                }
                try await eventually("the watchdog has exited") { try watchdogs().isEmpty }
            }
            try await watching(for: .seconds(600)) { watchdog in
                let pid = try #require(try watchdogs().first)
                #expect(try File.readText("/proc/\(pid)/cgroup").contains("/supervisors\n"))
                try await container.pause()
                watchdog.dismiss()
            }
            #expect(try await container.isPaused())
            try await watching(for: .milliseconds(50)) { watchdog in
                try await eventually("it thaws at the limit") { try await !container.isPaused() }
                watchdog.dismiss()
            }
            try await watching(for: .seconds(600)) { _ in try await container.pause() }
            #expect(try await !container.isPaused())
            try await container.remove()
        }

        @Test func limitsChangeWhileItRuns() async throws {
            let fixture = try Fixture("update")
            var configuration = try fixture.configuration("update", ["sleep", "1000"])
            configuration.limits = CgroupLimits(memoryBytes: 64 << 20, pids: 20)
            let container = try await fixture.runtime.create(configuration)
            try await container.start()
            // Raise and lower the limit: the memory limit may never exceed the limit for memory plus swap.
            for megabytes: Int64 in [256, 32] {
                try await container.update(CgroupLimits(memoryBytes: megabytes << 20, pids: megabytes))
                let statistics = try await container.statistics()
                #expect(statistics.memoryLimitBytes == UInt64(megabytes) << 20)
                #expect(statistics.pidsLimit == UInt64(megabytes))
            }
            var weights = CgroupLimits()
            weights.blockWeight = 500
            #expect(try await container.update(weights) == fixture.runtime.missing(weights))
            try await container.remove()
        }
    }
}
