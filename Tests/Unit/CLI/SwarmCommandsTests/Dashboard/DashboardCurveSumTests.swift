import DockerSchema
import Testing

@testable import Dashboard
@testable import StackClient
@testable import SwarmClient

@Suite struct DashboardCurveSumTests {
    /// An hour that ends before the step `end`, with the same value in every step.
    private func answer(_ node: String, end: Int64 = 1_000, _ value: Double?, hosts: [String] = [])
        -> DashboardCurves.Answer
    {
        var curves = Docker.Curves(Start: (end - 241) * 15, Step: 15)
        let values = [Double?](repeating: value, count: 241)
        curves.CPU = values
        curves.Hosts = hosts.map { .init(Host: $0, Service: "web", Requests: values, Errors: []) }
        return DashboardCurves.Answer(node: node, curves: .success(curves))
    }

    private func sum(_ answers: DashboardCurves.Answer...) -> DashboardCurves {
        DashboardCurves(answers, over: .hour, now: 90_007)
    }

    @Test func `Nodes add up to the newest step that all have`() {
        let curves = sum(
            answer("n1", 0.1, hosts: ["b.test", "a.test"]), answer("n2", end: 999, 0.2, hosts: ["b.test"]),
            answer("n3", nil))
        #expect(curves.start == (999 - 240) * 15 && curves.step == 15 && curves.gaps.isEmpty)
        #expect(curves.cpu == [Double?](repeating: 0.3, count: 240))
        #expect(curves.memory == [Double?](repeating: nil, count: 240))
        #expect(curves.hosts.map(\.host) == ["a.test", "b.test"] && curves.hosts.map { $0.requests[0] } == [0.1, 0.3])
    }

    @Test func `A wrong clock is named, and does not move the span`() {
        let curves = sum(answer("n1", 1), answer("n2", 1), answer("n3", end: 900, 1), answer("n4", end: 9_000, 1))
        #expect(curves.start == (1_000 - 240) * 15 && curves.cpu[139...140] == [3, 2])
        #expect(curves.gaps == ["figures of n3, n4 are missing: its clock differs from that of the other nodes"])
    }

    @Test func `Refusals are gaps in a whole span of nulls`() throws {
        let curves = sum(DashboardCurves.Answer(node: "n3", curves: .failure(CommandFailure("unknown"))))
        #expect(curves.gaps == ["figures of n3 are missing: unknown"])
        let nulls = "[" + [String](repeating: "null", count: 240).joined(separator: ",") + "]"
        let text = try DockerJSON.text(curves)
        for name in ["cpu", "memory", "received", "sent", "read", "written"] {
            #expect(text.contains("\"\(name)\":\(nulls)"))
        }
        #expect(text.contains(#""start":86400,"step":15"#) && text.contains(#""hosts":[]"#))
    }
}
