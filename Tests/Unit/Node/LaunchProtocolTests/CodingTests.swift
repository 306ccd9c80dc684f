import Primitives
import Testing

@testable import LaunchProtocol

@Suite struct CodingTests {
    static var configuration: LaunchConfiguration {
        var process = ProcessConfiguration(arguments: ["sh", "-c", "exit 3"], environment: ["A=b", "C=ü"])
        process.user = "app:logs"
        process.groups = ["50"]
        process.workingDirectory = "/work"
        process.capabilities = 0xa804_25fb
        process.noNewPrivileges = true
        process.seccompFilter = [1, 2, 3, 4, 5, 6, 7, 8]
        process.limits = [ResourceLimit(name: "nofile", soft: 10, hard: .max)]
        process.outOfMemoryScoreAdjustment = -5
        var configuration = LaunchConfiguration(
            id: "x1", stateFolder: "/s", runFolder: "/r",
            rootfs: .overlay(lower: ["/l2", "/l1"], upper: "/u", work: "/w"), process: process)
        configuration.cgroups = CgroupPlacement(
            unified: "/c/u", legacy: [KeyValue("memory", "/c/m")], supervisor: ["/c/s"], memoryEvents: "/c/e")
        configuration.rootIsReadOnly = true
        configuration.mounts = [
            LaunchMount(.bind(source: "/a", propagation: .slave, isRecursive: true), target: "/b", isReadOnly: true),
            LaunchMount(.tmpfs(sizeBytes: 9, mode: 0o700), target: "/t"),
        ]
        configuration.files = [
            MemoryFile(target: "/run/secrets/k", contents: [0, 255], mode: 0o400, user: 1, group: 2)
        ]
        configuration.devices = [LaunchDevice(path: "/dev/fuse", isBlock: false, major: 10, minor: 229, mode: 0o666)]
        configuration.hostname = "box"
        configuration.domainName = "example"
        configuration.sysctls = [KeyValue("net.core.somaxconn", "1")]
        configuration.maskedPaths = ["/proc/kcore"]
        configuration.readOnlyPaths = ["/proc/sys"]
        configuration.sharedMemoryBytes = 1
        configuration.usesInit = true
        configuration.log = LogConfiguration(path: "/log", maximumBytes: 7, maximumFiles: 3)
        return configuration
    }

    static let failure = LaunchFailure(
        stage: "exec", subject: "/nope", errno: 2, reason: "no such file or directory", exitCode: 127)
    static let state = StateRecord(
        id: "x1", supervisor: ProcessIdentity(pid: 1, startTime: 2), process: ProcessIdentity(pid: 3, startTime: 4),
        runFolder: "/r", createdAt: Timestamp(nanoseconds: 5))
    static let exit = ExitRecord(
        exitCode: 137, signal: 9, wasOutOfMemory: true, startedAt: Timestamp(nanoseconds: 1),
        finishedAt: Timestamp(nanoseconds: 2), failure: failure, lostLogLines: 3)

    private func survives<Value: LaunchCodable & Equatable>(_ value: Value) throws {
        let bytes = value.versionedBytes
        #expect(try Value(versionedBytes: bytes) == value)
        // Every truncated input must throw an error; a crash would abort the test.
        for count in bytes.indices {
            #expect(throws: DecodeError.self) { try Value(versionedBytes: Array(bytes[..<count])) }
        }
        #expect(throws: DecodeError.self) { try Value(versionedBytes: bytes + [0]) }
    }

    private func survives(_ configuration: LaunchConfiguration, alsoIn version: UInt16) throws {
        try survives(configuration)
        var writer = ByteWriter()
        writer.version = version
        writer.write(version)
        configuration.write(to: &writer)
        #expect(try LaunchConfiguration(versionedBytes: writer.bytes) == configuration)
    }

    @Test func configurationsRoundTrip() throws {
        try survives(CodingTests.configuration)
        var plain = CodingTests.configuration
        plain.rootfs = .folder("/rootfs")
        plain.cgroups = CgroupPlacement(unified: nil, legacy: [], supervisor: [])
        try survives(plain)
    }

    @Test func recordsRoundTrip() throws {
        try survives(CodingTests.state)
        try survives(CodingTests.exit)
        var quiet = CodingTests.exit
        quiet.signal = nil
        quiet.failure = nil
        quiet.startedAt = nil
        try survives(quiet)
    }

    @Test func messagesRoundTrip() throws {
        for message in [StageMessage.ready, .start, .failed(CodingTests.failure)] { try survives(message) }
        let exec = ExecRequest(
            arguments: ["true"], environment: ["A=b"], user: "app", workingDirectory: nil, timeoutMilliseconds: 5,
            outputBytesMax: 6)
        let requests: [ControlRequest] = [
            .status, .start, .signal(-1), .execute(exec), .storeDescriptors(name: "a"), .fetchDescriptors(name: "b"),
        ]
        for request in requests { try survives(request) }
        for request in CodingTests.newerRequests { try survives(request) }
        for message in [StageMessage.entered(pid: 5), .terminal, .mounted, .proceed] { try survives(message) }
        let result = ExecResult(exitCode: 1, timedOut: true, output: [1, 2], outputWasCut: false)
        let status = SupervisorStatus(
            phase: .running, state: CodingTests.state, startedAt: Timestamp(nanoseconds: 9), lostLogLines: 1)
        let replies: [ControlReply] = [
            .done, .failed(CodingTests.failure), .status(status), .executed(result), .created(CodingTests.state),
            .exited(CodingTests.exit),
        ]
        for reply in replies + [.running(pid: 7), .ended(exitCode: 137)] { try survives(reply) }
    }

    private static var newerRequests: [ControlRequest] {
        var piped = ProgramLaunch(
            arguments: ["cat"], streams: .pipes(StreamSelection(input: true, output: false, error: true)))
        piped.environment = ["A=b"]
        piped.user = "app"
        piped.workingDirectory = "/work"
        piped.isPrivileged = true
        let size = TerminalSize(columns: 80, rows: 24)
        return [
            .run(piped), .run(ProgramLaunch(arguments: ["sh"], streams: .terminal(size, isConnected: true))),
            .run(ProgramLaunch(arguments: ["sh"], streams: .terminal(nil, isConnected: false))),
            .attach(StreamSelection(input: true, output: true, error: false)), .resize(size),
        ]
    }

    /// A daemon of an earlier release writes the oldest version that can express a configuration.
    @Test func eachVersionIsReadWithItsFeatures() throws {
        let changes: [(inout LaunchConfiguration) -> Void] = [
            { $0.streams = .pipes(.ofFirstClient) },
            { $0.streams = .terminal(TerminalSize(columns: 80, rows: 24), takesInput: true) },
            { $0.namespaces.network = .host }, { $0.namespaces.process = .ofProcess(42) },
            { $0.namespaces.interProcess = .host }, { $0.namespaces.hostname = .ofProcess(1) },
            { $0.hasWritableSystem = true },
            { configuration in
                var settings = LaunchMount.TmpfsSettings()
                settings.allowsExecution = true
                settings.user = 7
                configuration.mounts.append(LaunchMount(.tmpfs(sizeBytes: 9, mode: 0o700, settings), target: "/x"))
            },
        ]
        for change in changes {
            var configuration = CodingTests.configuration
            change(&configuration)
            try survives(configuration, alsoIn: 2)
        }
        var transient = CodingTests.configuration
        transient.rootIsTransient = true
        try survives(transient, alsoIn: 3)
        for kind in [LaunchMount.Kind.part(of: "/v", path: "a/b"), .image(layers: ["/l2", "/l1"], path: "bin")] {
            var partial = transient
            partial.mounts.append(LaunchMount(kind, target: "/x", isReadOnly: true))
            try survives(partial, alsoIn: 4)
        }
        var (profiled, linkless) = (CodingTests.configuration, CodingTests.configuration)
        profiled.appArmorProfile = "own"
        linkless.mounts.append(LaunchMount(.bind(source: "/a", propagation: .private, isRecursive: true), target: "/x"))
        linkless.mounts[linkless.mounts.count - 1].followsLinks = false
        for configuration in [profiled, linkless] {
            try survives(configuration, alsoIn: 6)
        }
        var (mapped, noted) = (profiled, profiled)
        (mapped.idRanges, noted.notice) = ("/run/ranges", "a line")
        for configuration in [mapped, noted] {
            try survives(configuration, alsoIn: 8)
        }
        var owned = CodingTests.configuration
        owned.devices.append(
            LaunchDevice(path: "/dev/dri/card0", isBlock: false, major: 226, minor: 0, mode: 0o660, group: 44))
        try survives(owned, alsoIn: 5)
        var limited = CodingTests.configuration
        var settings = LaunchMount.TmpfsSettings()
        settings.options = [KeyValue("nr_inodes", "10k")]
        limited.mounts.append(LaunchMount(.tmpfs(sizeBytes: 0, mode: 0, settings), target: "/x"))
        try survives(limited, alsoIn: 5)
        for change: (inout LaunchMount) -> Void in [
            { $0.yields = true }, { $0.hasWritableMounts = true },
            { mount in
                var settings = LaunchMount.TmpfsSettings()
                settings.accessTimes = .never
                settings.options = [KeyValue("nr_inodes", "100")]
                mount.kind = .tmpfs(sizeBytes: 0, mode: 0, settings)
            },
        ] {
            var changed = CodingTests.configuration
            change(&changed.mounts[0])
            try survives(changed, alsoIn: 5)
        }
        for request in CodingTests.newerRequests { #expect(ControlMessage(number: 1, body: request).version == 2) }
    }

    @Test func onlyWhatDevicesAddNeedsVersion9() throws {
        #expect(CodingTests.configuration.version == 8)
        let hook = LaunchHook(.container, path: "/h", arguments: ["h", "a"], environment: ["A=b"], timeoutSeconds: 3)
        let changes: [(inout LaunchConfiguration) -> Void] = [
            { $0.hooks = [hook] }, { $0.mounts[0].restrictions = [.noDevices, .noExecution] },
            { $0.devices[0].group = LaunchDevice.programOwner },
        ]
        for change in changes {
            var configuration = CodingTests.configuration
            change(&configuration)
            #expect(configuration.version == 9)
            try survives(configuration)
        }
    }

    @Test func aNewerVersionIsRefusedAndBothAreNamed() throws {
        var bytes = CodingTests.state.versionedBytes
        bytes[1] = 10
        let error = #expect(throws: DecodeError.self) { try StateRecord(versionedBytes: bytes) }
        #expect(
            error?.what == "launch protocol version 10, this program speaks \(LaunchLimits.protocolVersions.upperBound)"
        )
    }

    @Test func aFailureReadsAsOneLine() {
        #expect(CodingTests.failure.description == "exec /nope: no such file or directory")
    }

    @Test func anOversizedLengthPrefixIsRejected() {
        var bytes = LaunchMount(.tmpfs(sizeBytes: 0, mode: 0), target: "/t").versionedBytes
        // The length prefix of the target string.
        for index in 15..<19 { bytes[index] = 0xff }
        #expect(throws: DecodeError.self) { try LaunchMount(versionedBytes: bytes) }
    }

    /// Simulates a later version with one more field, which is written only if it is set.
    private struct Grown: Equatable, LaunchCodable {
        var name: String
        var color = ""

        var version: UInt16 { color.isEmpty ? 1 : 2 }

        func write(to writer: inout ByteWriter) {
            writer.write(name)
            if writer.version >= 2 { writer.write(color) }
        }

        init(_ name: String, color: String = "") { (self.name, self.color) = (name, color) }

        init(from reader: inout ByteReader) throws(DecodeError) {
            name = try reader.readText()
            if reader.version >= 2 { color = try reader.readText() }
        }
    }

    @Test func aValueIsEncodedInTheOldestVersionThatSupportsIt() throws {
        let plain = ControlMessage(number: 1, body: Grown("box"))
        let colored = ControlMessage(number: 1, body: Grown("box", color: "red"))
        for message in [plain, colored] {
            let read = try ControlMessage<Grown>(versionedBytes: message.versionedBytes, of: 1...2)
            #expect(read.body == message.body)
        }
        // A version 1 program reads the first message, and rejects the second instead of dropping its field.
        #expect(try ControlMessage<Grown>(versionedBytes: plain.versionedBytes, of: 1...1).body == plain.body)
        let error = #expect(throws: DecodeError.self) {
            try ControlMessage<Grown>(versionedBytes: colored.versionedBytes, of: 1...1)
        }
        #expect(error?.what == "launch protocol version 2, this program speaks 1")
    }
}
