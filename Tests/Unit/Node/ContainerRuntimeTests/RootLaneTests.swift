import Testing

/// Entry point of the lane, where all tests that need root run in one process.
@Suite struct RootLaneTests {
    @Test(.enabled(if: Lane.folder == nil), Lane.isPossible)
    func containersInALaneOfTheirOwn() throws {
        #expect(try Lane.run(filter: "ContainerLaneTests") == 0, "see the lane's own output above")
    }
}
