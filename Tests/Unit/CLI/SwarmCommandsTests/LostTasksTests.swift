import Testing

@testable import StackClient

@Suite struct LostTasksTests {
    @Test func onlyTasksOnNodesThatAreDownAreNamed() {
        #expect(LostTasks.warning(on: ["a"], down: ["b": "n2"]) == nil)
        #expect(
            LostTasks.warning(on: ["a", "b", "b"], down: ["b": "n2", "c": "n3"])
                == "2 tasks count as running on a node that is down, and may serve no clients: n2")
    }
}
