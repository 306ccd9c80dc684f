// swift-tools-version: 6.2
import PackageDescription

// CORE_ONLY=1 declares only the pure targets and their tests, which need no TLS stack.
let coreOnly = Context.environment["CORE_ONLY"] == "1"

// PROGRAMS_ONLY=1 omits tests and tools, so that one `swift build` builds just the three installed programs.
let programsOnly = Context.environment["PROGRAMS_ONLY"] == "1"

let language: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    // A debug build compiles file by file, and Swift 6.3 then asks for an import of CoreFoundation to read a `stat`.
    .enableUpcomingFeature("MemberImportVisibility", .when(configuration: .release)),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    // This pass of Swift 6.3 removes the hop back to an actor after some awaits, so the method continues unisolated.
    // `Tests/harness/lint/isolation.py` shows when it can be re-enabled. https://github.com/swiftlang/swift/issues/86083
    .unsafeFlags(["-Xllvm", "-sil-disable-pass=optimize-hop-to-executor"]),
]
#if compiler(>=6.3) && !compiler(>=6.4)
    let strictness: [SwiftSetting] = [.treatAllWarnings(as: .error)]
#else
    // The warnings of another compiler must not stop a user's build.
    let strictness: [SwiftSetting] = []
#endif
// The build for ARM64 sets PUBLIC_IMPORTS=1: Debian's Swift 6.2 crashes if a field is moved out of a type of an internal import.
let publicImports: [SwiftSetting] = [.unsafeFlags(["-disable-upcoming-feature", "InternalImportsByDefault"])]
let settings = language + (Context.environment["PUBLIC_IMPORTS"] == "1" ? publicImports : strictness)

/// How a release build optimizes a target. Optimization is most of a compilation's time.
enum Optimization {
    /// For hot code: what runs for each packet, byte, task or element of a long list.
    case speed
    /// For cold code, which mostly waits for the kernel or the network.
    case size
    /// For tests, and for code that runs once per command. It must not loop over the bytes of a stream.
    case none

    var flags: [String] {
        switch self {
        case .speed: ["-O"]
        case .size: ["-Osize"]
        // Otherwise the compiler would read the module a second time to write its interface.
        case .none: ["-Onone", "-no-emit-module-separately-wmo"]
        }
    }

    /// Tests link the same objects as the programs, so a release build exports internal declarations, too.
    var setting: SwiftSetting { .unsafeFlags(flags + ["-enable-testing"], .when(configuration: .release)) }
}

/// How a program links Swift's libraries. The tests need the shared ones, so this is no option of the whole build.
enum Linking {
    case shared
    /// Needs only glibc, libgcc_s, libnftables and libisal. No test target may depend on such a program: it would inherit the flag.
    case staticSwift
    /// Needs no library at all.
    case staticExecutable

    var flags: [String] {
        switch self {
        case .shared: []
        case .staticSwift: ["-static-stdlib"]
        case .staticExecutable: ["-static-executable"]
        }
    }

    /// The linker finds the scripts in `StaticLibraries` before the system's shared libraries of the same names.
    /// libisal has no static form in Debian, so the archive ships it in `lib/swarm`. libgcc_s stays shared: glibc
    /// loads it for `pthread_exit` in any case.
    var linkerFlags: [String] {
        guard self == .staticSwift else { return flags }
        return flags + [
            "-L", Context.packageDirectory + "/Sources/Base/StaticLibraries",
            "-Xlinker", "-rpath=$ORIGIN/../lib/swarm",
        ]
    }
}

/// The folders of Sources, with their targets. A folder depends only on those above it: `Tests/harness/lint/layers.sh` checks that.
let subjects: KeyValuePairs<String, [String]> = [
    "Base": [
        "Primitives", "Sealing", "LinuxSystem", "Telemetry", "ConnectionFaults", "CLinux", "CSodium", "CSeccomp",
        "CArchive", "CIsal", "CNftables", "CLibyaml", "CToml", "CZlib", "COlderGlibc", "Age", "SSHKeys", "YAMLTree",
    ],
    "Cluster": [
        "ClusterModel", "NodeExchange", "SettingParsers", "Consensus", "ClusterMessages", "DurableLog", "ClusterState",
        "LoopCore", "Placing", "Orchestration", "ManagerCore", "Access", "Deploying", "Recovering",
    ],
    "Wire": ["ACME", "ClusterWire", "DockerSchema", "AccessSchema", "SourceSchema", "OpenID"],
    "Images": ["Archives", "Dockerfile", "ImageContents", "ImageStore"],
    "Network": ["OverlayProtocol", "NameService", "FirewallRules", "ProcessKeeping", "DoorProxy", "NodeNetwork"],
    "Node": [
        "AgentCore", "LaunchProtocol", "ContainerInit", "container-init", "ContainerRuntime", "DeviceInterface",
        "ContainerFiles", "ImageBuild", "TreeSync", "Restic", "LogForwarding", "CFanotify", "VolumeStore", "TaskLogs",
        "WorkerNode", "NodeProbes",
    ],
    "Watching": ["Following", "Updating", "Problems"],
    "API": [
        "EnginePorts", "EngineCore", "ImageAPI", "ContainerAPI", "NodeAPI", "MonitorAPI", "UserAPI", "ClusterAPI",
        "FileAPI", "EngineAPI", "BuildKitAPI",
    ],
    "Daemon": ["ManagerNode", "LocalContainers", "LogReading", "NodeDaemon", "swarmd"],
    "CLI": [
        "ByteStreams", "Compose", "SOPS", "HostCheck", "SwarmClient", "LocalLab", "MachineSetup", "StackClient",
        "Operations", "GitDeploying", "CommandSupport", "ContainerCommands", "SwarmCommands", "Applications",
        "DashboardPage", "Dashboard", "AppCommands", "DashboardCommands", "DockerMigration", "RootCommand", "swarmctl",
    ],
    "Tools": [
        "Simulation", "simulator", "TestSupport", "overlay-bench", "raft-bench", "snapshot-bench", "runtime-bench",
        "network-node", "names-bench", "control-bench", "EmbedPage", "CTestWidth",
    ],
]

func folder(of target: String, in root: String = "Sources") -> String {
    guard let subject = subjects.first(where: { $0.value.contains(target) }) else {
        fatalError("\(target) belongs to no subject: add it to `subjects`")
    }
    return "\(root)/\(subject.key)/\(target)"
}

/// - Parameter startsFast: whether generic types name their conformances in code. Otherwise the runtime scans all of
///   the program's conformances at each type's first use, which is most of a short command's time.
func module(
    _ name: String, _ dependencies: [Target.Dependency] = [], for goal: Optimization = .speed, startsFast: Bool = false
) -> Target {
    let accessors = SwiftSetting.unsafeFlags(["-Xfrontend", "-disable-concrete-type-metadata-mangled-name-accessors"])
    // Unoptimized files repeat many helper functions. The linker drops those that have a section of their own.
    let sections: [SwiftSetting] = goal == .none ? [.unsafeFlags(["-Xfrontend", "-function-sections"])] : []
    return .target(
        name: name, dependencies: dependencies, path: folder(of: name),
        swiftSettings: settings + [goal.setting] + sections + (startsFast ? [accessors] : []))
}

/// - Parameter exports: a script in `StaticLibraries` that limits the names which the stripped program keeps for backtraces.
func program(
    _ name: String, _ dependencies: [Target.Dependency], linking: Linking = .shared, exports: String? = nil
) -> Target {
    let scripts = Context.packageDirectory + "/Sources/Base/StaticLibraries/"
    let hiding = exports.map { ["-Xlinker", "--version-script=" + scripts + $0] } ?? []
    return .executableTarget(
        name: name, dependencies: dependencies, path: folder(of: name),
        swiftSettings: settings + (linking == .shared ? [] : [.unsafeFlags(linking.flags)]),
        linkerSettings: linking == .shared ? [] : [.unsafeFlags(linking.linkerFlags + hiding)])
}

func tests(_ name: String, _ dependencies: [Target.Dependency] = [], resources: [Resource] = []) -> Target {
    .testTarget(
        name: name + "Tests", dependencies: [.byName(name: name)] + dependencies,
        path: folder(of: name, in: "Tests/Unit") + "Tests", resources: resources,
        swiftSettings: settings + [Optimization.none.setting])
}

/// Its module map names the library. pkg-config would put the system's folder before `StaticLibraries`.
func systemLibrary(_ name: String) -> Target { .systemLibrary(name: name, path: folder(of: name)) }

func product(_ name: String, of package: String) -> Target.Dependency { .product(name: name, package: package) }

let argumentParser = product("ArgumentParser", of: "swift-argument-parser")
let asn1 = product("SwiftASN1", of: "swift-asn1")
let asyncHTTPClient = product("AsyncHTTPClient", of: "async-http-client")
let crypto = product("Crypto", of: "swift-crypto")
let cryptoExtras = product("CryptoExtras", of: "swift-crypto")
let deques = product("DequeModule", of: "swift-collections")
let grpc = product("GRPCCore", of: "grpc-swift-2")
let grpcProtobuf = product("GRPCProtobuf", of: "grpc-swift-protobuf")
let grpcTransport = product("GRPCNIOTransportHTTP2Posix", of: "grpc-swift-nio-transport")
let hashTrees = product("HashTreeCollections", of: "swift-collections")
let heaps = product("HeapModule", of: "swift-collections")
let httpTypes = product("HTTPTypes", of: "swift-http-types")
let hummingbird = product("HummingbirdCore", of: "hummingbird")
let logging = product("Logging", of: "swift-log")
let nioCore = product("NIOCore", of: "swift-nio")
let nioEmbedded = product("NIOEmbedded", of: "swift-nio")
let nioHPACK = product("NIOHPACK", of: "swift-nio-http2")
let nioHTTP1 = product("NIOHTTP1", of: "swift-nio")
let nioPosix = product("NIOPosix", of: "swift-nio")
let nioReloading = product("NIOCertificateReloading", of: "swift-nio-extras")
let nioSSL = product("NIOSSL", of: "swift-nio-ssl")
let nioTLS = product("NIOTLS", of: "swift-nio")
let nioWebSocket = product("NIOWebSocket", of: "swift-nio")
let protobuf = product("SwiftProtobuf", of: "swift-protobuf")
let x509 = product("X509", of: "swift-certificates")

/// A product of each package that the programs use only indirectly.
let indirectProducts: KeyValuePairs<String, String> = [
    "swift-algorithms": "Algorithms",
    "swift-async-algorithms": "AsyncAlgorithms",
    "swift-atomics": "Atomics",
    "swift-configuration": "Configuration",
    "swift-distributed-tracing": "Tracing",
    "swift-http-structured-headers": "RawStructuredFieldValues",
    "swift-metrics": "Metrics",
    "swift-nio-http2": "NIOHTTP2",
    "swift-nio-transport-services": "NIOTransportServices",
    "swift-numerics": "Numerics",
    "swift-service-context": "ServiceContextModule",
    "swift-service-lifecycle": "ServiceLifecycle",
    "swift-system": "SystemPackage",
]

/// SwiftPM warns of a package that no target names. A dependency for another platform names it, and builds nothing.
let pinned: [Target.Dependency] = indirectProducts.map {
    .product(name: $0.value, package: $0.key, condition: .when(platforms: [.windows]))
}

// A target depends only on targets above it.
let core: [Target] = [
    module("Primitives"),
    // All tests are one program, so it is enough that one of their targets links this.
    module("CTestWidth"),
    tests("Primitives", ["CTestWidth"]),
    module("Dockerfile", ["Primitives"]),
    module("ClusterModel", ["Primitives"]),
    module("NodeExchange", ["Primitives", "ClusterModel"]),
    module("SettingParsers", ["Primitives", "ClusterModel"]),
    module("TestSupport", ["Primitives", "ClusterModel", "NodeExchange"], for: .none),
    tests("ClusterModel", ["Primitives", "NodeExchange", "SettingParsers", "TestSupport"]),
    tests("Dockerfile", ["Primitives", "TestSupport"]),
    module("Consensus", ["Primitives"]),
    tests("Consensus", ["Primitives"], resources: [.copy("testdata")]),
    module("ClusterMessages", ["Primitives", "ClusterModel", "NodeExchange", "Consensus"]),
    tests(
        "ClusterMessages",
        ["Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "Consensus", "TestSupport"],
        resources: [.copy("testdata")]),
    systemLibrary("CSodium"),
    module("Sealing", ["CSodium"]),
    module("DurableLog", ["Primitives", "Consensus", "Sealing", "CSodium"]),
    tests("DurableLog", ["Primitives", "Consensus", "Sealing"]),
    module("ClusterState", ["Primitives", "ClusterModel", hashTrees]),
    tests("ClusterState", ["Primitives", "ClusterModel"]),
    module("Access", ["Primitives", "ClusterModel", "SettingParsers", "ClusterState"]),
    tests("Access", ["Primitives", "ClusterModel", "ClusterState", "TestSupport"]),
    module("Deploying", ["Primitives", "ClusterModel", "SettingParsers"], for: .size),
    module("LoopCore", ["Primitives", "ClusterModel", "NodeExchange", "ClusterState"]),
    module("Placing", ["Primitives", "ClusterModel", "NodeExchange", "ClusterState", "LoopCore", heaps]),
    module(
        "Orchestration",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "Consensus", "ClusterState", "LoopCore",
            "Placing", "Access", "Deploying",
        ]),
    module(
        "Recovering",
        ["Primitives", "ClusterModel", "NodeExchange", "ClusterState", "LoopCore", "Placing", "Orchestration"],
        for: .none),
    tests(
        "Orchestration",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "Consensus", "ClusterState", "LoopCore",
            "Placing", "Deploying", "Recovering",
        ]),
    module(
        "ManagerCore",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterMessages", "ClusterState",
            "LoopCore", "Placing", "Consensus", "DurableLog", "Orchestration", deques,
        ]),
    tests(
        "ManagerCore",
        ["Primitives", "ClusterModel", "NodeExchange", "ClusterState", "Placing", "Consensus", "ClusterMessages"]),
    module("AgentCore", ["Primitives", "ClusterModel", "NodeExchange"]),
    tests("AgentCore", ["Primitives", "ClusterModel", "NodeExchange"]),
    module("DockerSchema", ["Primitives", "ClusterModel", "SettingParsers"], startsFast: true),
    module("SourceSchema", ["Primitives", "ClusterModel", "DockerSchema"], for: .none),
    module(
        "Updating",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterState", "LoopCore", "Placing",
            "Access", "Deploying", "Orchestration", "SourceSchema",
        ],
        for: .none),
    tests(
        "Updating",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterState", "LoopCore", "Access",
            "Deploying", "Orchestration", "SourceSchema",
        ]),
    module(
        "Simulation",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterMessages", "ClusterState",
            "LoopCore", "Placing", "Consensus", "DurableLog", "Orchestration", "Deploying", "Recovering", "Updating",
            "ManagerCore", "AgentCore", heaps,
        ]),
    // These two are drivers. The simulator starts its workers with them.
    module("CLinux"),
    module("LinuxSystem", ["CLinux", "Primitives"]),
    program("simulator", ["Primitives", "LinuxSystem", "Simulation"]),
    tests(
        "Simulation", ["Primitives", "ClusterModel", "ClusterState", "Placing", "Consensus", "simulator"],
        resources: [.copy("testdata")]),
    module("OverlayProtocol", ["Primitives", "ClusterModel", "Sealing", "CSodium"]),
    tests("OverlayProtocol", ["Primitives", "ClusterModel", "Sealing", "TestSupport"]),
    module("NameService", ["Primitives"]),
    tests("NameService", ["Primitives", "TestSupport"]),
    module("ImageContents", ["Primitives"]),
    tests("ImageContents", ["Primitives"]),
    module("FirewallRules", ["Primitives"], for: .size),
    module("HostCheck", ["Primitives", "ClusterModel", "FirewallRules"], for: .none),
    tests("HostCheck", ["Primitives", "FirewallRules"]),
]

let drivers: [Target] = [
    module("COlderGlibc"),
    tests("LinuxSystem", ["Primitives"]),
    module("Archives", ["Primitives", nioCore]),
    module("ConnectionFaults", [nioCore, nioPosix]),
    module("Telemetry", ["Primitives"]),
    tests("Telemetry", ["Primitives"]),
    module("LaunchProtocol", ["Primitives"]),
    tests("LaunchProtocol", ["Primitives", "TestSupport"]),
    module("ContainerInit", ["Primitives", "LinuxSystem", "LaunchProtocol"]),
    tests("ContainerInit", ["Primitives", "LaunchProtocol"]),
    systemLibrary("CSeccomp"),
    module("ContainerRuntime", ["Primitives", "LinuxSystem", "Telemetry", "LaunchProtocol", "CSeccomp"]),
    tests("ContainerRuntime", ["Primitives", "LinuxSystem", "LaunchProtocol"]),
    systemLibrary("CLibyaml"),
    module("YAMLTree", ["CLibyaml"], for: .size),
    module("DeviceInterface", ["Primitives", "LinuxSystem", "LaunchProtocol", "YAMLTree"], for: .none),
    tests("DeviceInterface", ["Primitives", "LinuxSystem", "LaunchProtocol", "TestSupport"]),
    systemLibrary("CArchive"),
    systemLibrary("CIsal"),
    module(
        "ImageStore",
        [
            "Primitives", "ImageContents", "LinuxSystem", "ConnectionFaults", "Telemetry", "CArchive", "CIsal",
            asyncHTTPClient, crypto, nioCore, nioPosix, nioHTTP1, nioSSL, "Archives",
        ]),
    tests("ImageStore", ["Primitives", "ImageContents", "LinuxSystem", "TestSupport", crypto, nioCore, "Archives"]),
    module(
        "ContainerFiles",
        [
            "Primitives", "CLinux", "LinuxSystem", "ContainerInit", "ContainerRuntime", "CArchive", "Dockerfile",
            "Archives", "ImageStore", "LaunchProtocol", "DockerSchema", nioCore,
        ]),
    tests(
        "ContainerFiles",
        ["Primitives", "Archives", "DockerSchema", "CLinux", "LinuxSystem", "Dockerfile", "ImageStore", nioCore]),
    module(
        "ImageBuild",
        [
            "Primitives", "LinuxSystem", "ConnectionFaults", "LaunchProtocol", "ContainerRuntime", "Dockerfile",
            "ImageStore", "ContainerFiles", asyncHTTPClient, logging, nioCore, nioHTTP1,
        ], for: .none),
    tests(
        "ImageBuild",
        [
            "Primitives", "LinuxSystem", "LaunchProtocol", "Dockerfile", "ImageStore", "ContainerFiles", logging,
            nioCore, nioHTTP1, nioPosix,
        ]),
    module("AccessSchema", ["Primitives", "ClusterModel", "DockerSchema", "SourceSchema"], for: .none),
    module("OpenID", ["Primitives", "ClusterModel", "DockerSchema", "AccessSchema", crypto, cryptoExtras], for: .none),
    tests("OpenID", ["Primitives", "ClusterModel", "DockerSchema", "AccessSchema", crypto, cryptoExtras]),
    module(
        "Following",
        [
            "Primitives", "ClusterModel", "ClusterState", "LoopCore", "Placing", "Orchestration", "Access",
            "SourceSchema",
        ],
        for: .none),
    tests("Following", ["Primitives", "ClusterModel", "ClusterState", "SourceSchema"]),
    module("TreeSync", ["Primitives", "ClusterModel", "NodeExchange", "LinuxSystem", "CLinux", "CSodium"]),
    tests("TreeSync", ["Primitives", "LinuxSystem"]),
    module("Restic", ["Primitives", "ClusterModel", "CLinux", "LinuxSystem", "DockerSchema"], for: .none),
    tests("Restic", ["Primitives", "ClusterModel", "LinuxSystem"]),
    module("ProcessKeeping", ["Primitives", "LinuxSystem"], for: .none),
    module(
        "DoorProxy",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "LinuxSystem", "ProcessKeeping", crypto,
            x509, asn1,
        ]),
    systemLibrary("CNftables"),
    // Crypto for the BoringSSL inside: see CLinux/include/boringssl_aead.h.
    // CNftables is not part of LinuxSystem, which container-init links statically: there is no static libnftables.
    module(
        "NodeNetwork",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "LinuxSystem", "Telemetry", "NameService",
            "OverlayProtocol", "CNftables", "CLinux", "FirewallRules", "ProcessKeeping", "DoorProxy", crypto,
        ]),
    program(
        "overlay-bench", ["Primitives", "ClusterModel", "LinuxSystem", "OverlayProtocol", "NodeNetwork", "CLinux"]),
    program("names-bench", ["Primitives", "LinuxSystem"]),
    program(
        "network-node",
        [
            "Primitives", "ClusterModel", "NodeExchange", "LinuxSystem", "ContainerRuntime", "NodeNetwork",
            "OverlayProtocol",
        ]),
    tests(
        "NodeNetwork",
        [
            "Primitives", "ClusterModel", "NodeExchange", "LinuxSystem", "OverlayProtocol", "TestSupport",
            "network-node", "CLinux", "overlay-bench", "ProcessKeeping", "DoorProxy",
        ], resources: [.copy("two-nodes.py"), .copy("one-node.py"), .copy("Dataplane/pair.sh")]),
    module(
        "ClusterWire",
        [
            "Primitives", "ClusterModel", "NodeExchange", "Consensus", "ClusterMessages", "ConnectionFaults", "Sealing",
            "LinuxSystem", grpc, grpcTransport, nioCore, nioPosix, nioReloading, nioSSL, nioTLS, x509, asn1, crypto,
        ]),
    tests(
        "ClusterWire",
        [
            "Primitives", "ClusterModel", "NodeExchange", "ClusterMessages", "LinuxSystem", grpc, grpcTransport,
            nioCore, nioEmbedded, nioPosix, x509, asn1, crypto,
        ]),
    module(
        "ACME",
        [
            "Primitives", "ClusterModel", "LinuxSystem", asyncHTTPClient, nioCore, nioHTTP1, nioPosix, nioSSL, x509,
            asn1, crypto,
        ], for: .none),
    tests("ACME", ["Primitives", "ClusterModel", nioHTTP1, x509, asn1, crypto]),
    systemLibrary("CZlib"),
    // The loops over bytes of swarmctl's modules, which are not optimized themselves.
    module("ByteStreams", ["Primitives", "CZlib", nioCore]),
    module(
        "Compose", ["Primitives", "ClusterModel", "SettingParsers", "DockerSchema", "YAMLTree", crypto], for: .none,
        startsFast: true),
    tests("Compose", ["Primitives", "ClusterModel", "SettingParsers", "YAMLTree"]),
    module("Age", [crypto], for: .none),
    module("SSHKeys", [crypto], for: .none),
    module("SOPS", ["Primitives", "DockerSchema", "Compose", "YAMLTree", crypto], for: .none),
    tests("SOPS", ["Primitives", "Age", "Compose"], resources: [.copy("testdata")]),
    module(
        "Problems",
        [
            "Primitives", "ClusterModel", "SettingParsers", "ClusterState", "LoopCore", "Placing", "Access",
            "Orchestration", "LinuxSystem", "DockerSchema", "Following", "Updating", "Recovering", "Deploying", nioSSL,
            logging,
        ], for: .size),
    module(
        "EnginePorts",
        [
            "Primitives", "Dockerfile", "ClusterModel", "NodeExchange", "ClusterState", "Access", "Recovering",
            "DockerSchema", "Updating", "LinuxSystem", "Telemetry", "Problems", crypto, nioCore,
        ], for: .none),
    module(
        "EngineCore",
        [
            "Primitives", "ClusterModel", "ClusterState", "Access", "Orchestration", "DockerSchema", "SourceSchema",
            "LinuxSystem", "Problems", "EnginePorts", crypto, httpTypes, hummingbird, nioCore, nioHTTP1,
        ]),
    module(
        "ImageAPI",
        [
            "Primitives", "Dockerfile", "ClusterModel", "ClusterState", "LoopCore", "Access", "Orchestration",
            "DockerSchema", "LinuxSystem", "Problems", "EnginePorts", "EngineCore", crypto, httpTypes, hummingbird,
            nioCore,
        ], for: .none),
    module(
        "ContainerAPI",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterState", "Access", "DockerSchema",
            "LinuxSystem", "EnginePorts", "EngineCore", crypto, httpTypes, hummingbird, nioCore, nioPosix, nioWebSocket,
        ]),
    module(
        "NodeAPI",
        [
            "Primitives", "ClusterModel", "ClusterState", "Placing", "Access", "Orchestration", "DockerSchema",
            "LinuxSystem", "Problems", "EnginePorts", "EngineCore", "ImageAPI", "ContainerAPI", crypto, httpTypes,
            hummingbird,
        ], for: .none),
    module(
        "MonitorAPI",
        [
            "Primitives", "ClusterModel", "NodeExchange", "ClusterState", "LoopCore", "Placing", "Access",
            "Orchestration", "Recovering", "DockerSchema", "LinuxSystem", "Telemetry", "Problems", "EnginePorts",
            "EngineCore", "ContainerAPI", httpTypes, hummingbird, nioCore,
        ]),
    module(
        "UserAPI",
        [
            "Primitives", "ClusterModel", "CSodium", "Sealing", "ClusterState", "Access", "DockerSchema", "LinuxSystem",
            "AccessSchema", "OpenID", "EnginePorts", "EngineCore", asn1, crypto, httpTypes, hummingbird, nioCore,
            nioSSL, x509,
        ], for: .none),
    module(
        "ClusterAPI",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterState", "LoopCore", "Placing",
            "Access", "Orchestration", "Recovering", "DockerSchema", "SourceSchema", "Updating", "LinuxSystem",
            "AccessSchema", "Following", "Age", "SSHKeys", "Problems", "EnginePorts", "EngineCore", "ImageAPI", crypto,
            httpTypes, hummingbird, nioCore, nioSSL,
        ], for: .none),
    module(
        "FileAPI",
        [
            "Primitives", "ClusterModel", "ClusterState", "Placing", "Access", "DockerSchema", "LinuxSystem",
            "EnginePorts", "EngineCore", "ContainerAPI", httpTypes, hummingbird, nioCore,
        ], for: .none),
    module(
        "EngineAPI",
        [
            "Primitives", "ClusterModel", "ClusterState", "Access", "DockerSchema", "LinuxSystem", "Telemetry",
            "AccessSchema", "Problems", "EnginePorts", "EngineCore", "ImageAPI", "ContainerAPI", "NodeAPI",
            "MonitorAPI", "UserAPI", "ClusterAPI", "FileAPI", httpTypes, hummingbird, logging, nioCore, nioHTTP1,
            nioPosix, nioSSL,
            nioTLS,
        ]),
    module(
        "BuildKitAPI",
        [
            "Access",
            "Primitives", "ClusterModel", "LinuxSystem", "Archives", "Dockerfile", "DockerSchema", "ImageStore",
            "EnginePorts", "EngineCore", "ImageAPI", "EngineAPI", protobuf, grpc, grpcProtobuf,
            grpcTransport, nioCore, nioPosix,
        ], for: .none),
    tests(
        "BuildKitAPI",
        [
            "Access",
            "Primitives", "LinuxSystem", "Archives", "Dockerfile", "DockerSchema", "ImageStore", "EnginePorts",
            "ImageAPI", "TestSupport", protobuf, nioCore,
        ]),
    .target(
        name: "EngineFakes",
        dependencies: [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterState", "LoopCore", "LinuxSystem",
            "Dockerfile", "DockerSchema", "EnginePorts", "EngineCore", "ImageAPI", "ContainerAPI", "MonitorAPI",
            "EngineAPI", "Orchestration", "Problems", "Recovering", crypto, nioCore, logging,
        ],
        path: "Tests/Unit/API/EngineFakes", swiftSettings: settings + [Optimization.none.setting]),
    tests("DockerSchema", ["Primitives", "ClusterModel", "SettingParsers", "TestSupport"]),
    tests(
        "EngineAPI",
        [
            "EnginePorts", "EngineCore", "ImageAPI", "ContainerAPI", "NodeAPI", "MonitorAPI", "UserAPI", "ClusterAPI",
            "Access", "AccessSchema", "SourceSchema", "Primitives", "ClusterModel", "NodeExchange", "ClusterState",
            "Telemetry", "Dockerfile", "DockerSchema", "EngineFakes", "FileAPI", "LinuxSystem", "Problems",
            "Recovering",
            asyncHTTPClient, logging, nioCore, nioEmbedded, nioHTTP1, nioPosix,
        ]),
]

let shells: [Target] = [
    module(
        "ManagerNode",
        [
            "Primitives", "ClusterModel", "NodeExchange", "ClusterMessages", "ClusterState", "Placing", "Consensus",
            "DurableLog", "Orchestration", "ManagerCore", "ClusterWire", "LinuxSystem", "Telemetry", "ACME",
            "ImageStore", asyncHTTPClient, deques, heaps, grpc, logging, x509,
        ]),
    tests(
        "ManagerNode",
        [
            "Primitives", "ClusterModel", "NodeExchange", "ClusterMessages", "ClusterState", "Consensus", "DurableLog",
            "ManagerCore", "LinuxSystem", "Orchestration", "ClusterWire", grpc,
        ]),
    module(
        "LogForwarding",
        [
            "Primitives", "ClusterModel", "SettingParsers", "LinuxSystem", "ContainerRuntime", "DockerSchema",
            "ConnectionFaults", "CLinux", "CArchive", logging, nioCore, nioPosix, nioSSL,
        ]),
    module(
        "VolumeStore",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterMessages", "AgentCore",
            "LinuxSystem", "LaunchProtocol", "ContainerRuntime", "DockerSchema", "ImageStore", "CLinux",
            "ContainerInit", "TreeSync", logging, nioCore, nioPosix, nioSSL, asyncHTTPClient, nioHTTP1,
        ], for: .none),
    module(
        "TaskLogs",
        [
            "Primitives", "ClusterModel", "NodeExchange", "ClusterMessages", "LinuxSystem", "ContainerRuntime",
            "DockerSchema", logging,
        ],
        for: .size),
    systemLibrary("CFanotify"),
    module(
        "WorkerNode",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterMessages", "AgentCore",
            "ClusterWire", "LinuxSystem", "LaunchProtocol", "ContainerRuntime", "DockerSchema", "ImageStore",
            "NodeNetwork", "CLinux", "TreeSync", "Restic", "LogForwarding", "ContainerFiles", "CFanotify",
            "VolumeStore", "TaskLogs", "DeviceInterface", grpc, logging,
        ], for: .none),
    module(
        "NodeProbes",
        [
            "Primitives", "ClusterModel", "AgentCore", "LinuxSystem", "LaunchProtocol", "ContainerRuntime",
            "WorkerNode", logging,
        ], for: .size),
    tests(
        "WorkerNode",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "ClusterMessages", "AgentCore",
            "LinuxSystem", "ContainerRuntime", "ImageStore", "DockerSchema", "LaunchProtocol", "LogForwarding",
            "VolumeStore", "TaskLogs", "DeviceInterface", logging,
        ],
        resources: [.copy("Volumes/plugin.py")]),
    module(
        "SwarmClient",
        [
            "Primitives", "ClusterModel", "LinuxSystem", "ByteStreams", "Compose", "DockerSchema", "AccessSchema",
            "Archives", asyncHTTPClient, nioCore, nioHTTP1, nioPosix, nioSSL, crypto,
        ], for: .size, startsFast: true),
    module("LocalLab", ["Primitives", "LinuxSystem", "SwarmClient", argumentParser], for: .none),
    module(
        "MachineSetup",
        [
            "Primitives", "ClusterModel", "LinuxSystem", "DockerSchema", "FirewallRules", "HostCheck", "SwarmClient",
            argumentParser, nioCore,
        ],
        for: .none),
    module(
        "StackClient",
        [
            "Primitives", "ClusterModel", "NodeExchange", "SettingParsers", "Access", "Deploying", "LinuxSystem",
            "Archives", "Dockerfile", "ByteStreams", "SOPS", "Compose", "DockerSchema", "AccessSchema", "SourceSchema",
            "SwarmClient", asyncHTTPClient, nioCore, nioHTTP1, crypto,
        ], for: .none, startsFast: true),
    module(
        "Operations",
        [
            "Primitives", "LinuxSystem", "Age", "ClusterModel", "Access", "Deploying", "DockerSchema", "AccessSchema",
            "SourceSchema", "Dockerfile", "ByteStreams", "Compose", "SOPS", "SwarmClient", "StackClient",
            asyncHTTPClient, nioCore, nioHTTP1,
        ], for: .none, startsFast: true),
    module(
        "GitDeploying",
        [
            "Primitives", "LinuxSystem", "ClusterModel", "NodeExchange", "Deploying", "DockerSchema", "AccessSchema",
            "SourceSchema", "Dockerfile", "Compose", "SOPS", "SwarmClient", "StackClient", "Operations", crypto,
        ], for: .none),
    module(
        "CommandSupport",
        [
            "Primitives", "LinuxSystem", "ClusterModel", "Deploying", "DockerSchema", "AccessSchema", "Dockerfile",
            "ByteStreams", "Compose", "SwarmClient", "StackClient", "Operations", argumentParser, nioCore, nioHTTP1,
        ], for: .none, startsFast: true),
    module(
        "ContainerCommands",
        [
            "Primitives", "LinuxSystem", "ClusterModel", "DockerSchema", "Archives", "Dockerfile", "ImageContents",
            "ByteStreams", "Compose", "SwarmClient", "StackClient", "Operations", "CommandSupport", argumentParser,
            asyncHTTPClient, nioCore, nioHTTP1, nioPosix,
        ], for: .none, startsFast: true),
    module(
        "SwarmCommands",
        [
            "Primitives", "LinuxSystem", "ClusterModel", "SettingParsers", "ClusterState", "Access", "Deploying",
            "DockerSchema", "AccessSchema", "SourceSchema", "ByteStreams", "Compose", "SOPS", "HostCheck",
            "SwarmClient", "LocalLab", "MachineSetup", "StackClient", "Operations", "GitDeploying", "CommandSupport",
            "ContainerCommands", "DeviceInterface", argumentParser, asyncHTTPClient, crypto, nioCore, nioHTTP1, nioSSL,
        ], for: .none, startsFast: true),
    module("CToml"),
    module(
        "Applications",
        [
            "Primitives", "LinuxSystem", "CToml", "YAMLTree", "ClusterModel", "ClusterState", "Access", "DockerSchema",
            "AccessSchema", "ByteStreams", "Compose", "SwarmClient", "StackClient", "Operations", "GitDeploying",
            crypto,
        ], for: .none),
    .plugin(name: "EmbedPage", capability: .buildTool(), path: folder(of: "EmbedPage"), exclude: ["embed.py"]),
    .target(
        name: "DashboardPage", path: folder(of: "DashboardPage"), exclude: ["Page"], swiftSettings: settings,
        plugins: ["EmbedPage"]),
    module(
        "Dashboard",
        [
            "Primitives", "LinuxSystem", "SSHKeys", "ClusterModel", "DockerSchema", "AccessSchema", "SourceSchema",
            "ByteStreams", "Compose", "SwarmClient", "StackClient", "Operations", "Applications", "DashboardPage",
            asyncHTTPClient, crypto, x509, asn1, nioCore, nioHTTP1, nioPosix, nioSSL, nioWebSocket,
        ], for: .none),
    module(
        "AppCommands",
        [
            "LinuxSystem", "ClusterModel", "Compose", "SwarmClient", "StackClient", "Operations", "CommandSupport",
            "Applications", argumentParser,
        ], for: .none),
    module(
        "DashboardCommands",
        [
            "Primitives", "LinuxSystem", "ClusterModel", "DockerSchema", "AccessSchema", "SwarmClient", "StackClient",
            "Operations", "CommandSupport", "Dashboard", argumentParser,
        ], for: .none),
    module(
        "DockerMigration",
        [
            "Primitives", "LinuxSystem", "ClusterModel", "DockerSchema", "SourceSchema", "Archives", "Dockerfile",
            "ByteStreams", "Compose", "SwarmClient", "StackClient", "Operations", "CommandSupport", argumentParser,
            asyncHTTPClient,
            nioCore,
        ], for: .none),
    module(
        "RootCommand",
        [
            "Primitives", "ClusterModel", "SwarmClient", "StackClient", "CommandSupport", "SwarmCommands",
            "AppCommands", "DashboardCommands", "DockerMigration", argumentParser,
        ], for: .none, startsFast: true),
    program("swarmctl", ["RootCommand", "COlderGlibc"], linking: .staticSwift, exports: "no-exports.map"),
    // The modules of swarmctl share their tests, which mostly run whole commands against the same fake daemon.
    tests(
        "SwarmCommands",
        [
            "SwarmClient", "LocalLab", "MachineSetup", "Dashboard", "DockerMigration", "RootCommand", "Applications",
            "Operations", "GitDeploying", "CommandSupport", "ContainerCommands", "AppCommands", "DashboardCommands",
            "Access", "StackClient", "AccessSchema", "SourceSchema", "TestSupport", "Primitives", "ClusterModel",
            "NodeExchange", "ClusterState", "LinuxSystem", "Archives", "Compose", "DockerSchema", "DashboardPage",
            "ByteStreams", "EnginePorts", "EngineCore", "ContainerAPI", "EngineFakes", "Deploying", argumentParser,
            nioHTTP1,
        ]),
    module(
        "LocalContainers",
        [
            "Primitives", "ClusterModel", "SettingParsers", "AgentCore", "LinuxSystem", "LaunchProtocol",
            "ContainerRuntime", "DockerSchema", "ImageStore", "NodeNetwork", "VolumeStore", "WorkerNode", "EnginePorts",
            "EngineCore", "ContainerAPI", "TaskLogs", "NodeProbes", "ContainerFiles", "Dockerfile", "ImageBuild",
            logging, nioPosix,
        ], for: .size),
    module(
        "LogReading",
        [
            "Primitives", "ClusterModel", "ClusterMessages", "ClusterState", "LinuxSystem", "ContainerRuntime",
            "ClusterWire", "DockerSchema", "DoorProxy", "EnginePorts", "EngineCore", "ManagerNode", "TaskLogs",
            "WorkerNode", grpc,
        ]),
    module(
        "NodeDaemon",
        [
            "Following", "Updating", "Problems", "Recovering", "ACME", "OpenID", "UserAPI", asyncHTTPClient, nioHTTP1,
            nioSSL, "Access",
            "AccessSchema", "SourceSchema", "Primitives", "ClusterModel", "NodeExchange", "SettingParsers",
            "ClusterMessages", "ClusterState", "Placing", "Consensus", "DurableLog", "Orchestration", "AgentCore",
            "LinuxSystem", "Telemetry", "LaunchProtocol", "ContainerRuntime", "ContainerFiles", "WorkerNode",
            "Dockerfile", "ImageStore", "ImageBuild", "ClusterWire", "DockerSchema", "EnginePorts", "EngineCore",
            "ImageAPI", "ContainerAPI", "MonitorAPI", "ClusterAPI", "EngineAPI", "BuildKitAPI", "ManagerNode",
            "NodeNetwork", "OverlayProtocol", "Restic", "CLinux", grpc, logging, nioCore, nioPosix, x509,
            "ProcessKeeping", "ConnectionFaults", "VolumeStore", "LocalContainers", "LogReading", "TaskLogs",
            "NodeProbes",
        ], for: .none),
    tests(
        "NodeDaemon",
        [
            "Access", "AccessSchema", "SourceSchema", "Primitives", "ClusterModel", "SettingParsers", "ClusterMessages",
            "ClusterState", "LinuxSystem", "LaunchProtocol", "ContainerRuntime", "ImageStore", "NodeNetwork",
            "ClusterWire", "OverlayProtocol", "DockerSchema", "EnginePorts", "EngineCore", "ContainerAPI", "AgentCore",
            "WorkerNode", "LocalContainers", "LogReading", "NodeProbes", logging, x509,
        ]),
    program(
        "swarmd",
        [
            "Primitives", "ClusterModel", "LinuxSystem", "ClusterWire", "EngineAPI", "NodeNetwork", "NodeDaemon",
            "COlderGlibc", logging, argumentParser,
        ] + pinned, linking: .staticSwift, exports: "daemon-exports.map"),
    program("container-init", ["ContainerInit"], linking: .staticExecutable),
    program(
        "snapshot-bench",
        [
            "Primitives", "ClusterModel", "ClusterState", "Consensus", "DurableLog", "LinuxSystem", "ManagerNode",
            argumentParser,
        ]),
    program("runtime-bench", ["Primitives", "LinuxSystem", "LaunchProtocol", "ContainerRuntime"]),
    program(
        "control-bench",
        [
            "Primitives", "ClusterModel", "NodeExchange", "ClusterMessages", "AgentCore", "LinuxSystem", "ClusterWire",
            grpc, argumentParser,
        ]),
    program("raft-bench", ["Primitives", argumentParser, nioCore, nioHPACK, nioPosix, nioSSL]),
]

let coreDependencies: [Package.Dependency] = [
    .package(url: "https://github.com/apple/swift-collections", exact: "1.6.0")
]

let shellDependencies: [Package.Dependency] = [
    .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
    .package(url: "https://github.com/apple/swift-asn1", exact: "1.7.4"),
    .package(url: "https://github.com/apple/swift-certificates", exact: "1.21.1"),
    .package(url: "https://github.com/apple/swift-crypto", exact: "4.5.2"),
    .package(url: "https://github.com/apple/swift-http-types", exact: "1.8.0"),
    .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
    .package(url: "https://github.com/apple/swift-nio", exact: "2.101.2"),
    .package(url: "https://github.com/apple/swift-nio-http2", exact: "1.46.0"),
    .package(url: "https://github.com/apple/swift-nio-extras", exact: "1.35.2"),
    .package(url: "https://github.com/apple/swift-nio-ssl", exact: "2.37.6"),
    .package(url: "https://github.com/apple/swift-protobuf", exact: "1.39.0", traits: []),
    .package(url: "https://github.com/grpc/grpc-swift-2", exact: "2.4.3"),
    .package(url: "https://github.com/grpc/grpc-swift-nio-transport", exact: "2.9.2"),
    .package(url: "https://github.com/grpc/grpc-swift-protobuf", exact: "2.4.1"),
    .package(url: "https://github.com/hummingbird-project/hummingbird", exact: "2.28.1", traits: []),
    .package(url: "https://github.com/swift-server/async-http-client", exact: "1.37.0"),
]

/// What our dependencies depend on. `Tests/harness/lint/pins.py` checks that none is missing.
let indirectDependencies: [Package.Dependency] = [
    .package(url: "https://github.com/apple/swift-algorithms", exact: "1.2.1"),
    .package(url: "https://github.com/apple/swift-async-algorithms", exact: "1.1.4"),
    .package(url: "https://github.com/apple/swift-atomics", exact: "1.3.0"),
    .package(url: "https://github.com/apple/swift-configuration", exact: "1.4.0", traits: []),
    .package(url: "https://github.com/apple/swift-distributed-tracing", exact: "1.7.3"),
    .package(url: "https://github.com/apple/swift-http-structured-headers", exact: "1.7.0"),
    .package(url: "https://github.com/apple/swift-metrics", exact: "2.13.0"),
    .package(url: "https://github.com/apple/swift-nio-transport-services", exact: "1.28.0"),
    .package(url: "https://github.com/apple/swift-numerics", exact: "1.1.1"),
    .package(url: "https://github.com/apple/swift-service-context", exact: "1.5.1"),
    .package(url: "https://github.com/swift-server/swift-service-lifecycle", exact: "2.13.0"),
    .package(url: "https://github.com/apple/swift-system", exact: "1.8.1"),
]

let targets = coreOnly ? core : core + drivers + shells
let programs = targets.filter { target in
    guard let path = target.path else { return false }
    return target.type == .plugin || path.hasPrefix("Sources/") && !path.hasPrefix("Sources/Tools/")
}

let package = Package(
    name: "swarm",
    dependencies: coreOnly ? coreDependencies : coreDependencies + shellDependencies + indirectDependencies,
    targets: programsOnly ? programs : targets,
    swiftLanguageModes: [.v6],
    cxxLanguageStandard: .cxx17
)
