import ClusterModel
import Testing

@Suite struct SameTaskTests {
    private func spec(_ environment: [String], mounts targets: [String] = []) -> TaskSpec {
        var container = ContainerSpec(image: "web:1")
        container.environment = environment
        container.mounts = targets.map { Mount(source: .tmpfs(sizeBytes: 0, mode: 0o1777), target: $0) }
        return TaskSpec(container: container)
    }

    @Test func theOrderOfVariablesAndMountsReplacesNoTask() {
        let first = spec(["B=1", "A=2"], mounts: ["/b", "/a"])
        #expect(first.makesSameTask(as: spec(["A=2", "B=1"], mounts: ["/a", "/b"])))
        #expect(!first.makesSameTask(as: spec(["A=1", "B=2"], mounts: ["/a", "/b"])))
    }

    @Test func anyOtherDifferenceReplacesTasks() {
        let first = spec(["A=1", "B=2"], mounts: ["/a"])
        var forced = first
        forced.forceUpdate += 1
        let others = [
            forced, spec(["A=1"], mounts: ["/a"]), spec(["B=3", "A=1"], mounts: ["/a"]),
            spec(["A=1", "B=2"], mounts: ["/b"]),
        ]
        for other in others { #expect(!first.makesSameTask(as: other) && !other.makesSameTask(as: first)) }
    }

    @Test func theOrderOfTwoValuesOfOneVariableCounts() {
        #expect(!spec(["A=1", "A=2"]).makesSameTask(as: spec(["A=2", "A=1"])))
    }
}
