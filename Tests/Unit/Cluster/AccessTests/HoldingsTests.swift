import ClusterModel
import ClusterState
import Primitives
import Testing

@testable import Access

@Suite struct HoldingsTests {
    enum Kind: String, CaseIterable {
        case service, network, secret, config, bytes

        /// The most objects of one stack.
        var limit: Int {
            switch self {
            case .service: PolicyLimits.services
            case .network: PolicyLimits.networks
            case .secret, .config: PolicyLimits.secretsAndConfigs
            case .bytes: PolicyLimits.secretAndConfigBytes / Self.data.count
            }
        }

        private static let data = [UInt8](repeating: 0, count: 256 << 10)

        func object(of stack: String, _ id: UInt128) -> ClusterObject {
            let (name, labels) = ("\(stack)_\(id)", TwoTeams.labels(stack))
            switch self {
            case .service:
                let spec = TwoTeams.spec(stack, "\(id)").with { $0.mode = .replicated(0) }
                return .service(Service(id: ServiceID(value: id), spec: spec))
            case .network:
                return .network(Network(id: NetworkID(value: id), spec: NetworkSpec(name: name, labels: labels)))
            case .secret: return .secret(Secret(id: SecretID(value: id), name: name, labels: labels, data: [1]))
            case .config: return .config(Config(id: ConfigID(value: id), name: name, labels: labels, data: [1]))
            case .bytes: return .config(Config(id: ConfigID(value: id), name: name, labels: labels, data: Self.data))
            }
        }
    }

    private let deployerOfAll = Caller(
        author: Author(name: "all"), rights: .limited(deploy: ["*"], view: []), origin: "test")
    private var objects: [ClusterObject] = []

    private mutating func add(_ count: Int, _ kind: Kind, to stack: String) {
        for _ in 0..<count { objects.append(kind.object(of: stack, UInt128(1000 + objects.count))) }
    }

    private func refusals(_ object: ClusterObject, by caller: Caller = TwoTeams.deployer) -> [PolicyRefusal] {
        do { _ = try admit([.create(object)], ClusterTables(objects: objects, index: 1), caller) } catch {
            return error.refusals
        }
        return []
    }

    @Test(arguments: Kind.allCases)
    mutating func aStackHoldsALimitedNumberOfObjects(kind: Kind) {
        let new = kind.object(of: "shop", 1)
        add(kind.limit - 1, kind, to: "shop")
        add(kind.limit, kind, to: "blog")
        #expect(refusals(new).isEmpty)
        add(1, kind, to: "shop")
        #expect(refusals(new).map { $0.reason.contains("in a stack") } == [true])
        #expect(refusals(new, by: .root).isEmpty)
        #expect(refusals(kind.object(of: "shop2", 1)).isEmpty)
        #expect(refusals((kind == .network ? Kind.secret : .network).object(of: "shop", 1)).isEmpty)
    }

    @Test mutating func moreStacksGiveNoMoreThanADeployersLimit() {
        let new = Kind.network.object(of: "shop", 1)
        for number in 1..<PolicyLimits.fullStacksOfDeployer {
            add(PolicyLimits.networks, .network, to: "shop\(number)")
        }
        add(PolicyLimits.networks, .network, to: "blog")
        #expect(refusals(new).isEmpty)
        add(PolicyLimits.networks, .network, to: "shop0")
        #expect(refusals(new).map { $0.reason.contains("in all its stacks") } == [true])
        #expect(refusals(new, by: deployerOfAll).isEmpty)
    }

    @Test mutating func aDeployerLeavesMostOfTheAddressPoolToOthers() throws {
        func network(_ subnet: String?) -> ClusterObject {
            var spec = NetworkSpec(name: "shop_new", labels: TwoTeams.labels("shop"))
            spec.subnet = subnet.flatMap { IPv4Network($0) }
            return .network(Network(id: NetworkID(value: 1), spec: spec))
        }
        func lifts(_ subnet: String?) -> [Allowance?] { refusals(network(subnet)).map(\.lift) }
        let (pool, lift) = (try #require(IPv4Network("10.20.0.0/20")), Allowance(.setting, "subnet"))
        objects = [.cluster(Cluster(id: ClusterID(value: 1), addressPools: [pool]))]
        add(3, .network, to: "shop2")
        add(4, .network, to: "blog")
        #expect(lifts(nil) == [] && lifts("10.20.8.0/23") == [lift])
        add(1, .network, to: "shop3")
        #expect(lifts(nil) == [lift] && lifts("10.20.8.0/29") == [lift] && lifts("10.30.0.0/16") == [])
        var record = StackRecord(id: StackID(value: 2), name: "shop")
        record.policy = try StackPolicy().changed(adding: [lift], removing: [])
        objects.append(.stack(record))
        #expect(lifts(nil) == [])
    }
}
