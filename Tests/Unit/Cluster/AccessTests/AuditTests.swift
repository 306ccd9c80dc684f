import Access
import ClusterModel
import ClusterState
import Primitives
import Testing

@Suite struct AuditTests {
    private static let password = "hunter2"

    private static func caller(_ name: String) -> Caller {
        Caller(author: Author(name: name), rights: .administrator, origin: "192.0.2.1")
    }

    private static func web(_ change: (inout ServiceSpec) -> Void = { _ in }) -> Service {
        var spec = ServiceSpec(
            name: "shop_web", labels: [ClusterTask.stackLabel: "shop"],
            task: TaskSpec(container: ContainerSpec(image: "web:1")))
        spec.mode = .replicated(2)
        change(&spec)
        return Service(id: ServiceID(value: 1), spec: spec)
    }

    private static let user = ClusterObject.user(User(id: UserID(value: 1), name: "ann"))

    private func lines(_ changes: [Change], _ objects: [ClusterObject]) -> [String] {
        ChangeRecords(of: Self.caller("ann"), in: ClusterTables(objects: objects, index: 1), now: .zero)
            .records(of: changes).map { "\($0.action) \($0.subject) [\($0.stack)] \($0.detail)" }
    }

    // MARK: Changes

    @Test func `The log begins with the first user, and outlasts the last`() {
        let create = Change.create(.service(Self.web()))
        #expect(lines([create], []).isEmpty)
        #expect(lines([.create(Self.user)], []) == ["user create ann [] "])
        let record = AuditRecord(Self.caller("root"), "user remove", "ann")
        #expect(lines([create], [.audit(record)]) == ["service create shop_web [shop] image web:1"])
    }

    @Test func `An update names the changed fields, and no values that may be secrets`() {
        let updated = Self.web { spec in
            spec.mode = .replicated(3)
            spec.labels["key"] = Self.password
            spec.task.logDriver = LogDriver(name: "syslog", options: ["token": Self.password])
            spec.task.container.image = "web:2"
            spec.task.container.arguments = [Self.password]
            spec.task.container.environment = ["KEY=" + Self.password]
            spec.task.container.registryAuth = RegistryAuth(username: "ann", password: Self.password)
        }
        #expect(
            lines([.update(.service(updated), bySpec: true)], [Self.user, .service(Self.web())]) == [
                "service update shop_web [shop] image web:1 → web:2, replicas 2 → 3, labels, log driver, arguments, "
                    + "environment, registry auth"
            ])
    }

    @Test func `A service that leaves a stack is recorded for both`() {
        let moved = Self.web { $0.labels[ClusterTask.stackLabel] = "bank" }
        #expect(
            lines([.update(.service(moved), bySpec: true)], [Self.user, .service(Self.web())]) == [
                "service update shop_web [bank] labels", "service update shop_web [shop] labels",
            ])
    }

    @Test func `Exceptions and limits are recorded with their values`() throws {
        var old = StackRecord(id: StackID(value: 1), name: "shop")
        old.policy = try StackPolicy().changed(adding: [Allowance(.memory, "1G")], removing: [])
        var new = old
        new.policy = try old.policy?.changed(
            adding: [Allowance(.memory, "4G"), Allowance(.port, "8443"), Allowance(.replicas, "7")], removing: [])
        #expect(
            lines([.update(.stack(new), bySpec: true)], [Self.user, .stack(old)]) == [
                "stack allow shop [shop] +memory 4G, +port 8443, +replicas 7, -memory 1G"
            ])
    }

    @Test func `The renewal of a push's lease is no entry, and the push gives changes their commit`() {
        var push = SourceDeployment()
        (push.runID, push.runner, push.commit, push.leaseEnd) = ("1", "ann", "abc", .zero + .seconds(30))
        var begun = StackRecord(id: StackID(value: 1), name: "shop")
        begun.source = StackSource()
        begun.source?.branch = "main"
        begun.source?.attempt = push
        #expect(lines([.create(.stack(begun))], [Self.user]) == ["git push shop [shop] main abc"])
        var renewed = begun
        renewed.source?.attempt?.leaseEnd = .zero + .seconds(40)
        #expect(lines([.update(.stack(renewed), bySpec: false)], [Self.user, .stack(begun)]).isEmpty)
        let tables = ClusterTables(objects: [.stack(begun)], index: 1)
        #expect(
            tables.storedAuthor(Self.caller("ann"), ofStack: "shop", now: .zero) == Author(name: "ann", commit: "abc"))
        #expect(tables.storedAuthor(Self.caller("bob"), ofStack: "shop", now: .zero) == Author(name: "bob"))
        #expect(
            tables.storedAuthor(Self.caller("ann"), ofStack: "shop", now: .zero + .seconds(30)) == Author(name: "ann"))
        #expect(tables.storedAuthor(Self.caller("ann"), ofStack: "bank", now: .zero) == nil)
    }

    @Test func `Texts are cut, and URLs lose their credentials`() {
        let record = AuditRecord(
            Self.caller("ann"), "build", String(repeating: "é", count: 1000),
            refusal: "ADD https://ann:\(Self.password)@example.com/a@b?key=\(Self.password) is refused")
        #expect(record.refusal == "ADD https://example.com/a@b is refused")
        #expect(record.subject.hasSuffix("é…") && record.subject.utf8.count <= AuditLimits.textBytes)
    }

    @Test func `Deployers read their stacks' records, viewers an outline, and only administrators the rest`() {
        let record = AuditRecord(Self.caller("ann"), "exec", "shop_web.1", stack: "shop", detail: "sh", refusal: "why")
        #expect(record.shown(to: .limited(deploy: ["shop"], view: [])) == record)
        #expect(record.shown(to: .limited(deploy: ["bank"], view: ["bank"])) == nil)
        let outline = record.shown(to: .limited(deploy: [], view: ["*"]))
        #expect(
            outline?.origin == "" && outline?.detail == "" && outline?.isRefusal == true && outline?.refusal != "why")
        let outside = AuditRecord(Self.caller("root"), "user create", "ann")
        #expect(outside.shown(to: .limited(deploy: ["*"], view: ["*"])) == nil)
        #expect(outside.shown(to: .administrator) == outside)
    }

    // MARK: Limits

    /// The subjects of the records that stay, oldest first.
    private func kept(_ records: [AuditRecord], total: Int = 1000) -> [String] {
        var tables = ClusterTables()
        for (index, record) in records.enumerated() {
            let changes = [record].creations(random: UInt128(index + 1) << 16, node: "n1")
            _ = tables.apply(Transaction(changes, time: .zero), at: tables.index + 1)
        }
        var retention = AuditRetention()
        (retention.recordsPerAuthor, retention.refusalsPerAuthor, retention.records) = (5, 2, total)
        let excess = retention.excess(in: tables)
        return tables.auditRecords { !excess.contains($0.id) }.map(\.subject)
    }

    private func records(_ author: String, _ action: String, _ count: Int, refusal: String = "") -> [AuditRecord] {
        (1...count).map { AuditRecord(Self.caller(author), action, "\(action)\($0)", refusal: refusal) }
    }

    @Test func `A flood pushes out only its author's records of the same kind`() {
        let history = records("ann", "a", 5) + records("eve", "exec", 2)
        let flood = records("eve", "c", 50) + records("eve", "r", 50, refusal: "no")
        #expect(
            kept(history + flood) == [
                "a1", "a2", "a3", "a4", "a5", "exec1", "exec2", "c48", "c49", "c50", "r49", "r50",
            ])
    }

    @Test func `A full log takes from the authors who have the most`() {
        let all = records("ann", "a", 1) + records("bob", "b", 5) + records("eve", "e", 5)
        #expect(kept(all, total: 7) == ["a1", "b3", "b4", "b5", "e3", "e4", "e5"])
        #expect(kept((1...9).flatMap { records("u\($0)", "u\($0)-", 1) }, total: 2) == ["u8-1", "u9-1"])
    }

    @Test func `Waiting refusals are counted, not queued without end`() {
        var queue = AuditQueue()
        for _ in 1...3 { queue.add(AuditRecord(Self.caller("bob"), "GET /users", refusal: "no")) }
        for record in records("eve", "r", 100) {
            queue.add(AuditRecord(Self.caller("eve"), record.subject, refusal: "no"))
        }
        queue.add(AuditRecord(Self.caller("eve"), "exec"))
        let batch = queue.takeBatch()
        #expect(batch.count == 2 + AuditLimits.pendingRefusalsPerAuthor && queue.isEmpty)
        #expect(batch.first?.repetitions == 2 && batch.last?.action == "exec")
        #expect(batch.map { $0.repetitions + 1 }.reduce(0, +) == 104)
    }

    @Test func `Records that have waited keep their times`() {
        var queue = AuditQueue()
        for seconds in [0, 0, 60] {
            var record = AuditRecord(Self.caller("ann"), "exec")
            record.meta.createdAt = .zero + .seconds(seconds)
            queue.add(record)
        }
        let failed = queue.takeBatch()
        queue.restore(failed)
        let counts = (1...3).map { _ in queue.takeBatch().count }
        #expect(counts == [2, 1, 0])
    }
}
