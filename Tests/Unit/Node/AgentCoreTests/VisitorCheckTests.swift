import ClusterModel
import NodeExchange
import Primitives
import Testing

@testable import AgentCore

/// The request to a new task of a service with a route.
@Suite struct VisitorCheckTests {
    private let start = Instant(nanoseconds: 1_000_000_000)

    /// - Parameter former: the addresses that the predecessor admitted.
    private func begin(after former: [String], hasRoute: Bool = true) -> VisitorCheck? {
        var task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 1), slot: 1, name: "a_web.1", serviceName: "a_web",
            serviceVersion: 2, spec: TaskSpec(container: ContainerSpec(image: "web")),
            status: TaskStatus(state: .assigned))
        task.spec.container.labels[ClusterTask.stackLabel] = "a"
        task.spec.container.environment = ["ALLOWED_HOSTS=shop.test"]
        task.ports = [PortConfig(targetPort: 8000, publishedPort: 80)]
        task.predecessorPorts = VersionPorts(taskVersion: 1, ports: [8000], hasEntryPort: true)
        task.predecessorPorts?.admittedAddresses = former
        var traits = ServiceTraits()
        if hasRoute {
            task.spec.httpPorts = [8000]
            traits.routeRequest = "shop.test:8000/"
        }
        let record = TaskRecord(task: task, phase: .running, status: task.status, isForgotten: false)
        return VisitorCheck(record, traits: traits)
    }

    @Test func aMeasuredHandshakeReplacesTheReasonOfARefusal() {
        let statuses: [UInt16?] = [nil, 400, 200, 421, 502]
        #expect(statuses.filter { ProbeAnswer(fault: nil, httpStatus: $0).mayComeFromTLS } == [nil, 400])
        var answer = ProbeAnswer(fault: nil, httpStatus: 400)
        answer.refusal = .refusedHost
        answer.blameTLS()
        #expect(answer.refusal == .speaksTLS && answer.fault == nil)
        #expect(TLSProbe.isAnswer([22, 3, 3]) && TLSProbe.isAnswer([21, 3]) && !TLSProbe.isAnswer(Array("HTTP".utf8)))
    }

    @Test func aPublishedPortGetsNoRequest() {
        #expect(begin(after: ["shop.test/"], hasRoute: false) == nil)
    }

    /// The last two lists are those that 0.9.0 stored for published ports.
    @Test(arguments: [[], ["shop.test/"], ["old.test/"], ["?"], ["10.0.0.1/", "*"]], [false, true])
    func onlyALossCounts(former: [String], refuses: Bool) throws {
        var check = try #require(begin(after: former))
        let probes = [check.dueProbe(now: start), check.dueProbe(now: start)]
        #expect(probes == [FirstAnswer("shop.test:8000/")?.probe(at: 8000), nil])
        var answer = ProbeAnswer(fault: nil)
        if refuses { answer.refusal = .refusedHost }
        check.onAnswer(answer, now: start)
        let isLoss = refuses && former == ["shop.test/"]
        #expect(check.findings == (isLoss ? [.refusedHost, .lostVisitors] : []))
        #expect(check.isFinished && check.admittedAddresses == (refuses ? [] : ["shop.test/"]))
    }

    @Test(arguments: [nil, 500] as [UInt16?]) func aFaultEndsTheCheck(status: UInt16?) throws {
        var check = try #require(begin(after: ["shop.test/"]))
        _ = check.dueProbe(now: start)
        check.onAnswer(ProbeAnswer(fault: "no good answer", httpStatus: status), now: start)
        let again = check.dueProbe(now: start + .seconds(15))
        #expect(again == nil && check.findings.isEmpty && check.admittedAddresses.isEmpty)
    }

    @Test func anUnavailableApplicationIsAwaitedForALimitedTime() throws {
        var check = try #require(begin(after: ["shop.test/"]))
        for second in [0, 20, 40] {
            let probe = check.dueProbe(now: start + .seconds(second))
            check.onAnswer(ProbeAnswer(fault: "503", httpStatus: 503), now: start + .seconds(second))
            #expect(probe != nil && check.isFinished == (second == 40))
        }
    }
}
