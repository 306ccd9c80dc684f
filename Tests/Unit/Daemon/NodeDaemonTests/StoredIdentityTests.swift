import ClusterModel
import ClusterWire
import Primitives
import Testing

@testable import NodeDaemon

@Suite struct StoredIdentityTests {
    private let place: TemporaryFolder
    private let folder: StateFolder
    private let member: TestMember
    private let lock: UnlockKey

    init() throws {
        place = try TemporaryFolder()
        folder = try StateFolder(place.path)
        member = try TestMember()
        var random = SystemRandomNumberGenerator()
        lock = UnlockKey(using: &random)
    }

    private func ring() -> KeyRing { KeyRing(member.keys, node: member.identity.node, folder: folder) }

    private func cluster(_ lock: UnlockKey?, version: UInt64) -> Cluster {
        var cluster = Cluster(id: member.identity.cluster, addressPools: [], unlockKey: lock)
        cluster.meta.version = version
        return cluster
    }

    /// The identity that a starting daemon loads; nil if it is missing or locked.
    private func opened() throws -> (NodeMembership, Credentials, KeyRing)? {
        guard case .open(let membership, let credentials, let keys) = try folder.loadIdentity() else { return nil }
        return (membership, credentials, keys)
    }

    /// The locked node that a starting daemon loads; nil if the identity is missing or not locked.
    private func locked() throws -> LockedNode? {
        if case .locked(let node) = try folder.loadIdentity() { node } else { nil }
    }

    @Test func aSavedIdentityIsLoadedUnchanged() throws {
        #expect(try opened() == nil && locked() == nil)
        try ring().save(lock: nil)
        try folder.save(.manager, member.credentials)
        let (membership, credentials, keys) = try #require(try opened())
        #expect(membership.text == NodeMembership.manager.text)
        #expect(credentials.identity == member.identity)
        #expect(try credentials.keyPEM() == member.credentials.keyPEM())
        #expect(credentials.trustDigest == member.credentials.trustDigest)
        #expect(keys.keys == member.keys)
        folder.forgetMembership()
        #expect(try opened() == nil && locked() == nil)
    }

    @Test(arguments: ["node.pem", "roots.pem", "keys"]) func aMissingIdentityFileIsDataLoss(_ name: String) throws {
        try ring().save(lock: nil)
        try folder.save(.manager, member.credentials)
        folder.remove("identity/\(name)")
        let refusal = #expect(throws: Failure.self) { try folder.loadIdentity() }
        #expect(refusal?.code == .dataLoss)
    }

    @Test func anUpdateThatCannotBeSavedLeavesTheValueUnchanged() throws {
        let record = MembershipRecord(.manager, folder: folder)
        try record.update { $0.raftID = 8 }
        try place.moveAway("identity")
        #expect(throws: Failure.self) { try record.update { $0.raftID = 9 } }
        #expect(record.value.raftID == 8)
    }

    // MARK: Lock

    @Test func lockedKeysAreOpenedByTheirKeyAlone() throws {
        try ring().save(lock: lock)
        try folder.save(.manager, member.credentials)
        let node = try #require(try locked())
        #expect(node.identity == member.identity)
        var random = SystemRandomNumberGenerator()
        let refusal = #expect(throws: Failure.self) { try node.unlock(with: UnlockKey(using: &random)) }
        #expect(refusal?.code == .unauthenticated)
        let (credentials, keys) = try node.unlock(with: lock)
        #expect(try credentials.keyPEM() == member.credentials.keyPEM())
        #expect(keys.keys == member.keys)
    }

    @Test func keysFollowTheNewestSettingsOfTheCluster() throws {
        let ring = ring()
        try ring.save(lock: nil)
        try folder.save(.manager, member.credentials)
        #expect(try ring.follow(cluster(lock, version: 5)))
        #expect(try locked() != nil)
        #expect(try !ring.follow(cluster(lock, version: 6)))
        // A starting manager replays older settings from its log.
        #expect(try !ring.follow(cluster(nil, version: 4)))
        #expect(try locked() != nil)
        #expect(try ring.follow(cluster(nil, version: 7)))
        #expect(try opened() != nil)
    }

    /// The file records the version of the settings that it was written for.
    @Test func keysFollowNoOlderSettingsAfterARestartEither() throws {
        let ring = ring()
        try ring.save(lock: nil)
        try folder.save(.manager, member.credentials)
        try ring.follow(cluster(lock, version: 5))
        let node = try #require(try locked())
        let again = try node.unlock(with: lock).1
        #expect(try !again.follow(cluster(nil, version: 4)))
        #expect(try again.follow(cluster(nil, version: 5)))
    }

    @Test func releasedKeysAreStoredUnlocked() throws {
        let ring = ring()
        try ring.save(lock: lock)
        try folder.save(.manager, member.credentials)
        try ring.release()
        #expect(try opened() != nil)
    }

    // MARK: Log

    @Test func aMissingOrEmptyLogOfAStartedMemberIsDataLoss() throws {
        let mark = LogMark(folder)
        #expect(try mark.loss(of: 7) == nil)
        try mark.write(7)
        #expect(try mark.loss(of: 7)?.code == .dataLoss)
        #expect(try mark.loss(of: 8) == nil && mark.loss(of: 0) == nil)
        try place.make("raft")
        #expect(try mark.loss(of: 7)?.code == .dataLoss)
        try place.write("", to: "raft/segment")
        #expect(try mark.loss(of: 7) == nil)
    }
}
