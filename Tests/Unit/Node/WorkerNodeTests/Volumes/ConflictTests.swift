import ClusterModel
import Primitives
import Testing

@testable import VolumeStore
@testable import WorkerNode

/// Requests that conflict with the definition of an existing volume.
@Suite struct ConflictTests {
    private static let nfs = ["type": "nfs", "device": ":/a", "o": "addr=nas"]
    private static let other = ["type": "nfs", "device": ":/b", "o": "addr=nas"]

    private func judge(
        _ known: VolumeDefinition, _ wanted: VolumeDefinition, isFree: Bool = false, isEmpty: Bool = false
    ) throws(Failure) -> VolumeConflict.Verdict {
        let volume = Volume(name: "data", definition: known, mountpoint: "/v/data/_data")
        return try VolumeConflict.judge(volume, wanted, isFree: isFree, isEmpty: isEmpty)
    }

    private func refusal(
        _ known: VolumeDefinition, _ wanted: VolumeDefinition, isFree: Bool = false, isEmpty: Bool = false
    ) -> String {
        do throws(Failure) {
            _ = try judge(known, wanted, isFree: isFree, isEmpty: isEmpty)
            return ""
        } catch { return error.code == .conflict ? error.message : "\(error.code)" }
    }

    @Test func aRequestWithoutOptionsKeepsTheExistingVolume() throws {
        let share = VolumeDefinition(options: Self.nfs, labels: ["a": "b"])
        for known in [VolumeDefinition(), share, VolumeDefinition(driver: "nas")] {
            #expect(try judge(known, VolumeDefinition(labels: ["c": "d"])) == .keep)
        }
        #expect(try judge(share, VolumeDefinition(options: Self.nfs)) == .keep)
    }

    @Test func redefiningALocalVolumeIsRejectedWithMigrationSteps() {
        let folder = VolumeDefinition()
        let text = refusal(folder, VolumeDefinition(options: Self.nfs), isFree: true)
        #expect(
            text.contains(
                "`mount -t nfs -o addr=nas nas:/a /mnt && cp -a /v/data/_data/. /mnt/ && umount /mnt && swarmctl volume rm data`"
            ))
        #expect(refusal(folder, VolumeDefinition(driver: "nas")).contains("one of the driver nas"))
        let empty = refusal(folder, VolumeDefinition(options: Self.nfs), isEmpty: true)
        #expect(empty.contains("an empty folder") && empty.hasSuffix("remove it: swarmctl volume rm data"))
    }

    /// The data is on the server, so nothing is lost. A mounted volume keeps its options.
    @Test func aSharesOptionsCanChangeOnlyWhileItIsUnused() throws {
        let share = VolumeDefinition(options: Self.nfs)
        #expect(try judge(share, VolumeDefinition(options: Self.other), isFree: true) == .redefine)
        #expect(refusal(share, VolumeDefinition(options: Self.other)).contains("exists with other options"))
        let plugged = VolumeDefinition(driver: "nas", options: ["a": "1"])
        #expect(
            refusal(plugged, VolumeDefinition(driver: "nas", options: ["a": "2"]), isFree: true).contains(
                "removes its data"))
        #expect(refusal(plugged, share, isFree: true).contains("must be unique"))
    }
}
