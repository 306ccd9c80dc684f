import ClusterModel
import NameService
import NodeExchange
import Primitives
import Testing

@testable import NodeNetwork

/// An unready `app`, an unready `db` with another image, and `migrate` without a task.
@Suite struct UnreadyPeersTests {
    private var view = NetworkView(networks: [], endpoints: [], peers: [])
    private var amendments = ViewAmendments()

    init() {
        for (index, name) in ["app", "db", "migrate"].enumerated() {
            var service = ServiceEndpoint(
                network: Example.shop, service: ServiceID(value: UInt128(index)), virtualIPs: [], name: name)
            service.traits = ServiceTraits()
            service.traits?.image = "\(name):1@sha256:\(index)"
            view.services.append(service)
            var endpoint = Example.endpoint(
                Example.shop, task: UInt8(index), node: Example.node, third: 1, isServing: false)
            (endpoint.serviceName, endpoint.taskName, endpoint.idleNames) = (name, "\(name).1.x", ["host"])
            if name != "migrate" { view.endpoints.append(endpoint) }
        }
    }

    private func time(_ seconds: Int) -> Instant { Instant(nanoseconds: 1) + .seconds(seconds) }

    /// Checks whether `app` reaches `db` by the view that the network process gets.
    private mutating func check(_ reaches: Bool, at seconds: Int = 0, line: SourceLocation = #_sourceLocation) throws {
        let (given, now) = (view, time(seconds))
        let stored = try StoredView.decode(StoredView.encode(amendments.amend(given, on: Example.node, now: now)))
        let shown = UnreadyPeers(stored).access(of: TaskID(value: 0))?.services ?? []
        #expect(shown.contains("db") == reaches, sourceLocation: line)
    }

    @Test(arguments: ["db:1", "db:1@sha256:9", "built:1@sha256:1"])
    mutating func anEqualImageMakesAPeerUnlessItDependsOnTheService(image: String) throws {
        try check(false)
        view.services[0].traits?.image = image
        try check(true)
        view.services[0].traits?.dependencies = ["migrate"]
        try check(true)
        view.services[2].traits?.dependencies = ["db", "app"]
        try check(false)
    }

    @Test mutating func aReadyMemberReachesOnlyItsOwnQuorum() throws {
        view.endpoints[0].isServing = true
        view.endpoints[0].isMember = true
        view.services[0].traits?.memberGroup = "one"
        view.services[1].traits?.memberGroup = "two"
        try check(false)
        view.services[1].traits?.memberGroup = "one"
        try check(true)
        view.endpoints[1].stack = "other"
        try check(false)
    }

    @Test mutating func aDatabaseIsShownOnlyAfterItsOwnFailure() throws {
        view.services[1].traits?.isDatabase = true
        view.endpoints[0].followsUnhealthy = true
        try check(false)
        try check(false, at: 600)
        view.endpoints[1].followsUnhealthy = true
        try check(true, at: 601)
        view.endpoints[0].isServing = true
        try check(false, at: 602)
    }

    @Test mutating func aDeadlockEndsOnceBothWereUnreadyForAMinute() throws {
        try check(false)
        #expect(amendments.nextChange == time(60))
        try check(false, at: 59)
        try check(true, at: 60)
        view.endpoints[0].isServing = true
        try check(false, at: 61)
        view.endpoints[0].isServing = false
        try check(false, at: 62)
        try check(true, at: 122)
    }

    @Test(arguments: [30, 90]) mutating func theMinuteRunsOnThroughAShortPause(seconds: Int) throws {
        try check(false)
        var next = view.endpoints.removeLast()
        try check(false, at: 40)
        next.taskName = "db.1.y"
        view.endpoints.append(next)
        try check(seconds < 60, at: 40 + seconds)
    }

    @Test mutating func anOlderLeadersViewShowsAllOfTheStack() throws {
        for index in view.services.indices { view.services[index].traits = nil }
        try check(true)
    }
}
