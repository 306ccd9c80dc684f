import DockerSchema
import Testing

@testable import Operations
@testable import StackClient

@Suite struct ContainerListingTests {
    @Test func portsReadAsDockers() throws {
        let json = #"""
            [{"IP": "0.0.0.0", "PrivatePort": 80, "PublicPort": 8080, "Type": "tcp"}, {"PrivatePort": 443, "Type": "tcp"},
             {"IP": "::", "PrivatePort": 91, "PublicPort": 91, "Type": "udp"},
             {"IP": "::", "PrivatePort": 90, "PublicPort": 90, "Type": "udp"}]
            """#
        let ports = try DockerJSON.decode([Docker.Port].self, from: json.utf8)
        #expect(PublishedPortText.text(ports) == "[::]:90-91->90-91/udp, 443/tcp, 0.0.0.0:8080->80/tcp")
    }

    @Test func usageIsComparedWithTheSampleBefore() {
        func sample(_ own: UInt64, _ all: UInt64) -> Docker.ContainerStats {
            var sample = Docker.ContainerStats(id: "abc", name: "/web")
            sample.cpu_stats.cpu_usage.total_usage = own
            sample.cpu_stats.system_cpu_usage = all
            sample.cpu_stats.online_cpus = 2
            sample.memory_stats.usage = 3 << 20
            sample.memory_stats.limit = 4 << 20
            sample.memory_stats.stats = ["inactive_file": 1 << 20]
            return sample
        }
        let fields = UsageFigures(name: "web", sample: sample(150, 1400), earlier: sample(100, 1000))
            .fields(isWhole: false)
        #expect(fields["CPUPerc"] == "25.00%" && fields["MemUsage"] == "2MiB / 4MiB" && fields["MemPerc"] == "50.00%")
        #expect(UsageFigures(name: "web").fields(isWhole: false)["MemUsage"] == "-- / --")
    }
}
