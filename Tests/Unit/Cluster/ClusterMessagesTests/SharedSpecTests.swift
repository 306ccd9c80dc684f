import ClusterMessages
import ClusterModel
import Primitives
import TestSupport
import Testing

@Suite struct SharedSpecTests {
    private func task(image: String) -> ClusterTask {
        ClusterTask(
            id: TaskID(value: 1), serviceID: ServiceID(value: 2), slot: 1, name: "t", serviceName: "s",
            serviceVersion: 1, spec: TaskSpec(container: ContainerSpec(image: image)))
    }

    private func decoded(_ bytes: [UInt8], _ specs: inout SpecCache) throws -> ClusterTask {
        try ClusterTask(serialized: bytes, name: "task", specs: &specs)
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func aKeptEncodingChangesNoBytes(seed: UInt64) {
        var made = RandomObjects(seed: seed)
        for _ in 0..<20 {
            let plain = made.task()
            var kept = plain
            kept.sharedSpec = plain.sharedSpec.preEncoded
            let (first, second) = (
                Transaction([.create(.task(plain))], time: .zero), Transaction([.create(.task(kept))], time: .zero)
            )
            #expect(kept == plain && kept.hashValue == plain.hashValue)
            #expect(second.encoded() == first.encoded())
            var meter = SizeMeter()
            #expect(meter.estimatedBytes(of: plain) == plain.estimatedBytes)
            #expect(meter.estimatedBytes(of: kept) == plain.estimatedBytes)
        }
    }

    @Test func aChangedSpecDropsItsEncoding() {
        var changed = task(image: "v1")
        changed.sharedSpec = changed.sharedSpec.preEncoded
        changed.spec.container.image = "v2"
        #expect(changed.serialized() == task(image: "v2").serialized())
    }

    /// Entries of the first formats have a spec in each task.
    @Test(arguments: [false, true]) func entriesAreTheSameWithACache(sharesSpecs: Bool) throws {
        var made = RandomObjects(seed: 1)
        var specs = SpecCache()
        for _ in 0..<30 {
            let transaction = Transaction([made.change(), .create(.task(made.task()))], time: .zero)
            let context = TransactionContext(sharesSpecs: sharesSpecs)
            let bytes = transaction.serialized(after: [StateFormat.current], context: context)
            let first = try Transaction(encoded: bytes, specs: &specs)
            let second = try Transaction(encoded: bytes, specs: &specs)
            #expect(first == transaction && second == transaction)
            #expect(second.encoded() == transaction.encoded())
            guard case .create(.task(let one)) = first.changes[1], case .create(.task(let other)) = second.changes[1]
            else { throw Failure(.internal, "the second change creates no task") }
            #expect(one.sharedSpec.place == other.sharedSpec.place)
        }
    }

    /// Managers of one version must write the same snapshot, whatever a newer one has sent them.
    @Test func unknownFieldsOfACachedSpecAreNotWrittenAgain() throws {
        let known = task(image: "v1")
        var spec = MessageCoder(writingAfter: known.spec.serialized())
        spec.write(9_999, "newer")
        var coder = MessageCoder()
        coder.write(1, known.id)
        coder.write(2, known.meta)
        coder.write(3, known.serviceID)
        coder.write(9, spec.finish())
        coder.write(14, known.status)
        var specs = SpecCache()
        let read = try decoded(coder.finish(), &specs)
        #expect(read.serialized() == (try ClusterTask(serialized: read.serialized())).serialized())
        #expect(read.spec == known.spec)
    }

    @Test func theCacheIsLimitedByCountAndBytes() throws {
        var specs = SpecCache()
        let kept = try (0..<SpecCache.maximumSpecs).map { try decoded(task(image: "v\($0)").serialized(), &specs) }
        #expect(specs.count == SpecCache.maximumSpecs)
        _ = try decoded(task(image: "further").serialized(), &specs)
        withExtendedLifetime(kept) {}
        #expect(specs.count == 1)
        for letter in ["a", "b"] {
            let image = String(repeating: letter, count: SpecCache.maximumBytes / 2)
            _ = try decoded(task(image: image).serialized(), &specs)
        }
        #expect(specs.count == 1)
    }

    @Test func theCacheKeepsOnlySpecsThatAreInUse() throws {
        var specs = SpecCache()
        let bytes = task(image: "steady").serialized()
        let steady = try decoded(bytes, &specs)
        for number in 0..<10 * SpecCache.spareSpecs {
            _ = try decoded(task(image: "v\(number)").serialized(), &specs)
        }
        #expect(specs.count <= 2 + SpecCache.spareSpecs)
        let again = try decoded(bytes, &specs)
        withExtendedLifetime(steady) { #expect(again.sharedSpec.place == steady.sharedSpec.place) }
    }
}
