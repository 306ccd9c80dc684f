import AgentCore
import ClusterModel
import Primitives
import Testing

@Suite struct VolumeAdmissionTests {
    @Test func aTaskStartsOnlyOnDataThatContinuesItsBinding() {
        let (move, other) = (TransferID(value: 1), TransferID(value: 2))
        let first = VolumeIdentity(lineage: LineageID(value: 1))
        let foreign = VolumeIdentity(lineage: LineageID(value: 2))
        let bound = first.after(move)
        func volume(
            _ identity: VolumeIdentity, _ name: String = "data", copy: VolumeCopy? = nil, asideOf: String = ""
        ) -> NodeVolume {
            NodeVolume(name: name, usedAt: .zero, copy: copy, data: VolumeData(identity: identity, asideOf: asideOf))
        }
        func from(_ source: String) -> VolumeAdmission { .carryOut(VolumeBinding.Choice(source: source)) }
        let complete = VolumeCopy(transfer: other, stage: .consistent)
        let aside = volume(first, "a", asideOf: "data")
        let rows: [(choice: String?, volumes: [NodeVolume], expected: VolumeAdmission)] = [
            (nil, [volume(bound)], .start),
            (nil, [volume(bound.after(other))], .start),
            (nil, [], .refuse(.missing)),
            (nil, [volume(bound, "a", asideOf: "data")], .refuse(.missing)),
            (nil, [volume(first)], .refuse(.otherData(.ancestor))),
            (nil, [volume(first.after(other))], .refuse(.otherData(.branch))),
            (nil, [volume(foreign)], .refuse(.otherData(.unrelated))),
            (nil, [volume(first, copy: VolumeCopy(transfer: move))], .awaitPromotion),
            (nil, [volume(bound, copy: complete)], .awaitPromotion),
            (nil, [volume(first, copy: complete)], .refuse(.otherData(.ancestor))),
            ("", [volume(foreign)], from("")),
            ("", [volume(bound)], .start),
            ("a", [aside, volume(foreign)], from("a")),
            ("a", [volume(bound, "a")], from("a")),
            ("a", [volume(foreign, "a")], .refuse(.sourceMissing("a"))),
            ("data", [volume(first, copy: complete)], from("data")),
            ("data", [volume(first, copy: VolumeCopy(transfer: other))], .refuse(.sourceMissing("data"))),
            ("data", [aside], from("a")),
            ("data", [aside, volume(first, "b", asideOf: "data")], .refuse(.sourceMissing("data"))),
        ]
        for (index, row) in rows.enumerated() {
            let binding = VolumeBinding(
                slot: 1, target: "/d", volume: "data", identity: bound, node: NodeID(value: 1),
                choice: row.choice.map { VolumeBinding.Choice(source: $0) })
            #expect(VolumeAdmission(binding, among: row.volumes) == row.expected, "row \(index)")
        }
        #expect(VolumeAdmission(nil, among: []) == .create)
    }
}
