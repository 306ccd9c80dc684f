import ClusterModel
import LinuxSystem
import NodeExchange
import Primitives
import Testing

@testable import NameService
@testable import NodeNetwork

@Suite struct UnreachableTests {
    private let near = IPv4Address(10, 0, 1, 21)
    private let far = IPv4Address(10, 0, 1, 22)
    private let virtualIP = IPv4Address(10, 0, 1, 200)

    private var view: NetworkView {
        var view = Example.view
        for index in view.endpoints.indices where view.endpoints[index].network == Example.shop {
            view.endpoints[index].virtualIPs = [virtualIP]
        }
        return view
    }

    private func ports(_ view: NetworkView) -> [IPv4Address] {
        PortTable(view: view, node: Example.node, tasks: Example.tasks).ports.flatMap { $0.targets.map(\.address) }
    }

    @Test func `Names, virtual IPs and ports skip the tasks of an unreachable node`() throws {
        var view = Example.view
        let known = view.leading(past: [Example.other])
        let names = try #require(known.nameTables()[Example.shop])
        #expect(names.destination(of: "web")?.addresses == [near])
        #expect(names.destination(of: "tasks.web")?.addresses == [near, far], "members find each other all the same")
        #expect(names.destination(of: "web.22", .container)?.addresses == [far])
        #expect(ports(view).count == 2 && ports(known).count == 1)

        view = self.view
        let former = VirtualIPs(view)
        let now = VirtualIPs(view, unreachable: [Example.other], after: former)
        let (before, after) = (try #require(former.tables[Example.shop]), try #require(now.tables[Example.shop]))
        #expect(before.tasks == [virtualIP: [near, far]] && after.tasks == [virtualIP: [near]])
        #expect(after.strands(flowsOf: before) && !after.hasEnded(containersOf: before), "connections go on")
        #expect(VirtualIPs(now.view, after: now).tables[Example.shop]?.tasks == before.tasks, "it is back")
    }

    @Test func `An unreachable node is reported while it has serving tasks`() throws {
        var view = Example.view
        let told = try #require(view.differences(from: [Example.other]).first)
        #expect(told.contains("node \(Example.other) ") && told.contains("192.0.2.2:4789/udp"))
        #expect(view.differences(from: []).isEmpty)
        for index in view.endpoints.indices { view.endpoints[index].isServing = false }
        #expect(view.differences(from: [Example.other]).isEmpty)
    }

    @Test func `Tasks of an unreachable node are kept if no other task of the service serves`() {
        #expect(view.leading(past: []) == view)
        #expect(view.leading(past: [Example.node, Example.other]) == view, "this node may be the one that is cut off")
        var starting = view
        for index in 0..<2 { starting.endpoints[index].isServing = false }
        #expect(starting.leading(past: [Example.other]) == starting)
        var others = view
        for index in 0..<2 { others.endpoints[index].stack = "test" }
        #expect(others.leading(past: [Example.other]) == others, "another stack's service of the same name")
        var plain = view
        for index in plain.endpoints.indices { plain.endpoints[index].serviceName = "" }
        #expect(plain.leading(past: [Example.other]) == plain)
    }
}
