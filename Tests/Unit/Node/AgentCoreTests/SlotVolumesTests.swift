import AgentCore
import Testing

@Suite struct SlotVolumesTests {
    private func slot(_ volumes: KeyValuePairs<String, SlotVolumes.Content>, outlived: String = "") -> SlotVolumes {
        SlotVolumes(newestFirst: volumes.map { .init(name: $0.key, content: $0.value, isOutlived: $0.key == outlived) })
    }

    @Test func aRestartInheritsTheDataThatAPreparedTaskHasClaimed() {
        let volumes = slot(["new": .empty, "data": .written])
        #expect(volumes.inherited(startsAfterFormer: false) { _ in .prepared } == "data")
        #expect(volumes.inherited(startsAfterFormer: false) { _ in .writer } == nil)
        #expect(volumes.inherited(startsAfterFormer: true) { _ in .writer } == "data")
    }

    @Test func anUnwrittenVolumeMakesNoTaskWait() {
        #expect(slot(["a": .empty]).inherited(startsAfterFormer: false) { _ in .prepared } == nil)
        #expect(slot(["a": .empty]).inherited(startsAfterFormer: false) { _ in .unused } == "a")
        #expect(slot(["a": .ofImage]).inherited(startsAfterFormer: true) { _ in .unused } == nil)
    }

    @Test func aFirstWriteAtTheStopOutdatesThePreparedTasksVolume() {
        #expect(!slot(["own": .ofImage, "former": .ofImage]).outdates("own") { _ in .unused })
        let written = slot(["own": .ofImage, "former": .written])
        #expect(written.outdates("own") { _ in .unused })
        #expect(!written.outdates("own", bound: "own") { _ in .unused })
        #expect(!written.outdates("former") { _ in .unused })
        #expect(!written.outdates("own") { _ in .writer }, "it would get a third volume")
    }

    @Test func theSlotHasTheVolumeOfARunningTaskThatHasOutlivedTheWriter() {
        let entries: [SlotVolumes.Entry] = [
            .init(name: "running", content: .empty, isOutlived: false),
            .init(name: "saved", content: .written, isOutlived: true),
        ]
        #expect(SlotVolumes(newestFirst: entries) { $0 == "running" ? .writer : .unused }.current == "running")
        #expect(SlotVolumes(newestFirst: entries).current == "saved")
    }

    @Test func aStartOnOlderDataThatHasMovedHereOutlivesWhatTheSlotLeftEarlier() {
        let both = slot(["left": .written, "moved": .written, "blank": .empty])
        #expect(both.outlived(byStartOn: "moved") { _ in .unused } == ["left"])
        #expect(both.outlived(byStartOn: "moved") { _ in .writer }.isEmpty)
        #expect(["left", "blank"].allSatisfy { both.outlived(byStartOn: $0) { _ in .unused }.isEmpty })
    }

    @Test func ofTwoTasksThatOverlapTheOneThatRunsOnHasTheSlotsData() {
        let both: KeyValuePairs<String, SlotVolumes.Content> = ["newer": .written, "older": .written]
        #expect(slot(both).isOutlived("newer") { $0 == "older" ? .writer : .unused })
        #expect(!slot(both).isOutlived("newer") { $0 == "older" ? .prepared : .unused })
        #expect(slot(both).current == "newer" && slot(both, outlived: "newer").current == "older")
        #expect(slot(["newer": .written, "older": .empty], outlived: "newer").current == "newer")
    }
}
