import Foundation
import Testing

@Suite(.serialized, .lab("standby", number: 42, managers: 1, workers: 2)) struct StandbyTests {
    @Test func theCopyGetsTheImageAndASecondWriterWaits() throws {
        let lab = try #require(Lab.current)
        // No registry listens there.
        let image = "127.0.0.1:1/only:1"
        try lab.on("n2", "tag", "box:1", image)
        try lab.on("n2", "volume", "create", "only")
        try lab.awaitVolumeList(with: "only")
        func create(_ name: String) throws {
            try lab.on(
                "n1", "service", "create", "--detach", "--name", name, "--no-resolve-image", "--init", "--constraint",
                "node.role==worker", "--mount", "src=only,dst=/d,volume-label=swarm.standby=1s", image, "sleep", "999")
        }
        try create("first")
        try lab.waitUntil("the copy's node has the image") { try lab.on("n3", "images").contains("/only") }
        try create("second")
        try lab.waitUntil("the second writer waits") {
            try lab.on("n1", "service", "ps", "--no-trunc", "second").contains("service first writes to only")
        }
        try lab.on("n1", "service", "rm", "first")
        try lab.waitUntil("it runs") { try lab.on("n2", "ps").contains("second.1") }
        try lab.on("n1", "service", "rm", "second")
        try lab.waitUntil("the volume is removed") { (try? lab.on("n2", "volume", "rm", "only")) != nil }
    }

    /// Without any swarmd, the lease is renewed at the copy's node for longer than it lasts.
    private func outliveManagerAndDaemon(_ stack: CountingStack) throws {
        let lab = stack.lab
        let container = try lab.on("n2", "ps", "--quiet")
        try lab.waitUntil("both nodes have their processes for the lease") {
            try [("n2", "fence"), ("n3", "grantor")].allSatisfy { node, file in
                try lab.exec(node, ["test", "-e", "/run/swarm/tasks-fence/\(file)"]).status == 0
            }
        }
        for node in ["n1", "n2", "n3"] { try lab.lab("kill", node) }
        Thread.sleep(forTimeInterval: 20)
        for node in ["n2", "n3", "n1"] { try lab.lab("start", node) }
        let written = try stack.rows(on: "n2").count
        try lab.waitUntil("the copy follows again") { try stack.rows(on: "n3").count > written }
        #expect(try lab.on("n2", "ps", "--quiet") == container)
    }

    @Test func aLostNodesTaskContinuesWithTheCopyAndItsOwnDataIsKeptAside() throws {
        let stack = try CountingStack(
            "safe", on: "n2",
            service: "x-disconnect: {replace-after: 31s}, deploy: {placement: {constraints: [node.role==worker]}}",
            data: "{x-standby: 1s}")
        let lab = stack.lab
        let written = try stack.rows(on: "n2").count
        try lab.waitUntil("the copy follows") { try stack.rows(on: "n3").count > written + 200 }
        // The rows arrive before the manager learns that the copy can take over.
        try lab.awaitVolumeList(with: "standby on n3, as of")
        let copied = try stack.rows(on: "n3").count

        try outliveManagerAndDaemon(stack)

        try lab.lab("partition", "n2")
        try lab.waitUntil("the old task has stopped by itself", seconds: 60) {
            try lab.on("n2", "ps", "--quiet").isEmpty
        }
        #expect(try lab.on("n3", "ps", "--quiet").isEmpty, "two tasks never run at once")
        // Both volumes show one moment: the task writes a row to `log` just before it writes it to `data`.
        let (data, log) = (try stack.rows(on: "n3").count, try stack.rows(on: "n3", in: "safe_log").count)
        #expect(data >= copied && [data, data + 1].contains(log), "\(data) and \(log) rows")
        try stack.awaitWriting(on: "n3", seconds: 60)
        try stack.expectRows(on: "n3", atLeast: data + 1)
        #expect(try lab.on("n1", "service", "ps", "--no-trunc", "safe_db").contains("continues with the data of"))

        let lost = try stack.rows(on: "n2")
        try #require(lost.count > data)
        try lab.lab("heal")
        try lab.waitUntil("the old volumes are kept aside, and their node has the next copy", seconds: 60) {
            try stack.volumes(on: "n2").count == 4 && !stack.rows(on: "n2").isEmpty
        }
        let aside = try #require(try stack.volumes(on: "n2").first { $0.hasPrefix("safe_data-aside-") })
        #expect(try stack.rows(on: "n2", in: aside) == lost)
        #expect(try stack.task()?.node == "n3")

        // A drain uses the standby copy, and loses nothing.
        try lab.on("n1", "node", "update", "--availability", "drain", "n3")
        try stack.awaitWriting(on: "n2")
        try stack.expectRows(on: "n2", atLeast: try stack.rows(on: "n3").count + 1)
    }
}
