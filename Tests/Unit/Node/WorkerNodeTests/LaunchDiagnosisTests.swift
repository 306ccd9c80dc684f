import ClusterModel
import Glibc
import LaunchProtocol
import Testing

@testable import WorkerNode

@Suite struct LaunchDiagnosisTests {
    private static let rows: [(stage: String, subject: String, errno: Int32, volume: String, isPermanent: Bool)] = [
        ("exec", "nope", ENOENT, "/data", true), ("exec", "nope", ENOENT, "/opt", false),
        ("exec", "/database", ENOENT, "/data", true), ("exec", "/data/run", ENOENT, "/data/", false),
        ("exec", "./run", EACCES, "/data", true), ("exec", "./run", EACCES, "/app", false),
        ("exec", "../data/run", ENOENT, "/data", false), ("exec", "/data/run", E2BIG, "/data", true),
        ("exec", "/run.sh", ENOEXEC, "/data", true), ("exec", "/run.sh", ENOMEM, "/data", false),
        ("unable to find user", "x", ENOENT, "/data", true), ("unable to find user", "x", ENOENT, "/etc", false),
        ("chdir", "/bin/sh", ENOTDIR, "/data", true), ("mount", "/host", ENOENT, "/data", false),
    ]

    @Test func onlyFailuresOfTheImageArePermanent() {
        for row in Self.rows {
            var spec = ContainerSpec(image: "box:1")
            spec.mounts = [Mount(source: .volume(name: "v", copiesImageContent: true), target: row.volume)]
            let diagnosis = LaunchDiagnosis(
                spec: spec, imageEnvironment: ["PATH=/opt/bin:/bin"], imageDirectory: "/app")
            let failure = LaunchFailure(stage: row.stage, subject: row.subject, errno: row.errno, reason: "")
            #expect(diagnosis.cause(of: failure).isPermanent == row.isPermanent, "\(row)")
        }
    }

    @Test func anotherNodeMayRunAForeignImage() {
        let failure = LaunchFailure(stage: "exec", subject: "/app", errno: ENOEXEC, reason: "")
        #expect(LaunchDiagnosis(spec: ContainerSpec(image: "box:1"), isNative: false).cause(of: failure) == .other)
    }
}
