import ClusterModel
import Testing

@testable import VolumeStore
@testable import WorkerNode

@Suite struct PreparationTests {
    @Test func onlySharesAndPluginsAreNamedAndNoPassword() {
        func activity(_ definitions: VolumeDefinition...) -> String? {
            Preparation.activity(awaiting: definitions.map { Volume(name: "data", definition: $0, mountpoint: "") })
        }
        let share = VolumeDefinition(options: ["type": "cifs", "device": "//nas/shop", "o": "username=a,password=b"])
        #expect(activity(VolumeDefinition(), VolumeDefinition(options: ["type": "tmpfs", "device": "tmpfs"])) == nil)
        #expect(activity(VolumeDefinition(), share) == "waiting for volume data (server nas)")
        #expect(activity(VolumeDefinition(driver: "rclone")) == "waiting for volume data (plugin rclone)")
    }
}
