import ClusterModel
import Primitives
import Testing

@testable import AgentCore

/// Two releases in turn at a published port. Each is the value of `ALLOWED_HOSTS`, which the application obeys.
/// After a `/`, the names are in its code instead.
@Suite struct VisitorCheckTests {
    enum Outcome: Sendable { case passes, warns, fails }

    private let start = Instant(nanoseconds: 1_000_000_000)

    private func begin(_ hosts: String, after former: [String], port: UInt16 = 8000, keeps: Bool = true)
        -> VisitorCheck?
    {
        var task = ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 1), slot: 1, name: "a_web.1", serviceName: "a_web",
            serviceVersion: 2, spec: TaskSpec(container: ContainerSpec(image: "web")),
            status: TaskStatus(state: .assigned))
        task.spec.container.labels[ClusterTask.stackLabel] = "a"
        task.spec.container.environment = ["DB_HOST=db"]
        let variable = hosts.prefix { $0 != "/" }
        if !hosts.hasPrefix("/") { task.spec.container.environment.append("DJANGO_ALLOWED_HOSTS=\(variable)") }
        task.ports = [PortConfig(targetPort: port, publishedPort: 81)]
        task.predecessorPorts = VersionPorts(taskVersion: 1, ports: [port], hasEntryPort: true)
        task.predecessorPorts?.admittedAddresses = former
        var traits = ServiceTraits()
        traits.keepsVisitors = keeps
        let record = TaskRecord(task: task, phase: .running, status: task.status, isForgotten: false)
        return VisitorCheck(record, traits: traits, machine: "10.0.0.1")
    }

    private func run(_ hosts: String, after former: [String] = [], loops: Bool = false) throws
        -> VisitorCheck
    {
        var check = try #require(begin(hosts, after: former))
        let names = hosts.split(separator: "/").last?.split(separator: ",") ?? []
        while case .http(let http)? = check.dueProbe(now: start)?.probe {
            let host = try #require(http.headers["Host"]).prefix { $0 != ":" }
            var answer = ProbeAnswer(fault: nil)
            if loops { answer.refusal = .redirectLoop }
            if !names.contains("*"), !names.contains(host) { answer.refusal = .refusedHost }
            check.onAnswer(answer, now: start)
        }
        return check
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

    static let updates: [(String, String, Outcome)] = [
        ("shop.test", "shop.test", .passes), ("shop.test", "new.test,shop.test", .passes),
        ("old.test,shop.test", "shop.test", .passes), ("localhost,shop.test", "shop.test", .passes),
        ("shop.test", "*", .passes), ("*", "10.0.0.1", .passes), ("", "", .passes), ("*", "shop.test", .warns),
        ("shop.test", "/shop.test", .passes), ("shpo.test", "shop.test", .warns), ("10.0.0.1", "shop.test", .warns),
        ("localhost", "shop.test", .warns), ("localhost", "/shop.test", .warns), ("*", "/shop.test", .warns),
        ("/*", "/shop.test", .warns), ("/*", "localhost/localhost,shop.test", .warns), ("*", "*/shop.test", .warns),
        ("*", "*.shop.test", .warns), ("localhost,shop.test", "localhost", .fails), ("shop.test", "", .fails),
        ("shop.test", "/localhost", .fails), ("shop.test", "new.test, shop.test", .fails), ("*", "", .fails),
        ("shop.test", "shop.test/localhost", .fails), ("*", "localhost", .fails),
    ]

    @Test(arguments: updates)
    func onlyALossCounts(update: (String, String, Outcome)) throws {
        let (old, new, outcome) = update
        let second = try run(new, after: try run(old).admittedAddresses)
        let fails = outcome == .fails
        #expect(second.holds == fails)
        #expect(second.refusal(at: start + AgentLimits.refusalTimeout)?.isLasting == (fails ? true : nil))
        #expect(second.findings == (fails || outcome == .passes ? [] : [.refusedHost, .lostVisitors]))
    }

    @Test(arguments: [("/*", "/*"), ("/*", "shop.test"), ("old.test", "shop.test"), ("shop.test", "shop.test")])
    func aLoopFailsWhateverTheName(old: String, new: String) throws {
        let check = try run(new, after: try run(old).admittedAddresses, loops: true)
        let error = try #require(check.refusal(at: start)).error
        #expect(check.holds && error.contains("it redirects") && error.hasSuffix("set x-readiness: {tcp: 8000}"))
    }

    @Test func aNameThatHasMovedIntoTheCodeMayChange() throws {
        let moved = try run("/shop.test", after: try run("shop.test").admittedAddresses)
        let check = try run("/new.test", after: moved.admittedAddresses)
        #expect(!check.holds && check.findings == [.refusedHost, .lostVisitors])
    }

    @Test func aRefusalThatEndsFailsNothing() throws {
        var check = try run("", after: ["shop.test/"])
        let later = start + AgentLimits.visitInterval
        let probe = check.dueProbe(now: later)
        #expect(check.holds && probe != nil)
        check.onAnswer(ProbeAnswer(fault: nil), now: later)
        #expect(!check.holds && check.findings.isEmpty && check.admittedAddresses == ["shop.test/", "?"])
    }

    @Test(arguments: [80, 3000, 5000, 8080] as [UInt16]) func aPortsNumberCausesNoRequest(port: UInt16) {
        #expect(begin("*", after: ["shop.test/"], port: port, keeps: false) == nil)
    }

    @Test(arguments: [[], ["shop.test/"]], [0, 10])
    func otherProtocolsAreAskedOnceAtMost(former: [String], silentSeconds: Int) throws {
        #expect(begin("*", after: former, port: 25) == nil)
        var check = try #require(begin("*", after: former))
        let first = check.dueProbe(now: start)
        #expect(first?.timeout == (former.isEmpty ? AgentLimits.visitTimeout : AgentLimits.firstAnswerTimeout))
        check.onAnswer(ProbeAnswer(fault: "no answer in HTTP"), now: start + .seconds(silentSeconds))
        for _ in ["the task", "its successor", "the next one"] {
            let again = check.dueProbe(now: start + .seconds(15))
            #expect(again == nil && !check.holds && check.findings.isEmpty)
            check = try #require(begin("*", after: check.admittedAddresses))
        }
    }

    @Test func theSuccessorOfAServerErrorIsAsked() throws {
        var check = try #require(begin("*", after: []))
        _ = check.dueProbe(now: start)
        check.onAnswer(ProbeAnswer(fault: "500", httpStatus: 500), now: start)
        #expect(try run("shop.test", after: check.admittedAddresses).admittedAddresses == ["shop.test/"])
    }

    @Test func anUnavailableApplicationIsAwaitedForALimitedTime() throws {
        var check = try #require(begin("*", after: ["shop.test/"]))
        for second in [0, 20, 40] {
            let probe = check.dueProbe(now: start + .seconds(second))
            check.onAnswer(ProbeAnswer(fault: "503", httpStatus: 503), now: start + .seconds(second))
            #expect(probe != nil && check.holds == (second < 40))
        }
    }
}
