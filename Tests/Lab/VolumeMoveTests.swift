import Foundation
import Testing

/// A stack whose task appends consecutive numbers to two files in two volumes, first to `log` and then to `data`.
struct CountingStack {
    let lab: Lab
    let name: String

    var volume: String { "\(name)_data" }

    /// Deploys it on `node`, which is the only one that takes tasks meanwhile.
    ///
    /// - Parameters:
    ///   - service: further keys of the service, in flow style.
    ///   - data: the keys of the volume `data`.
    init(_ name: String, on node: String, service: String = "", data: String = "{}") throws {
        (lab, self.name) = (try #require(Lab.current), name)
        let script =
            "trap exit TERM; i=$$(tail -n 1 /data/rows 2>/dev/null || echo 0); "
            + "while :; do i=$$((i+1)); echo $$i >>/log/rows; echo $$i >>/data/rows; usleep 10000; done"
        let text = """
            services:
              db: {image: 'box:1', command: [sh, -c, '\(script)'], volumes: ['data:/data', 'log:/log'], \(service)}
            volumes: {data: \(data), log: {}}
            """
        let file = "\(lab.folder)/\(name).yml"
        try text.write(toFile: file, atomically: true, encoding: .utf8)
        let others = lab.nodes.filter { $0 != node }
        for other in others { try lab.on("n1", "node", "update", "--availability", "pause", other) }
        try lab.on("n1", "stack", "deploy", "--quiet", "--resolve-image", "never", "-c", file, name)
        for other in others { try lab.on("n1", "node", "update", "--availability", "active", other) }
        try awaitWriting(on: node)
    }

    func folder(_ volume: String) -> String { "/var/lib/swarm/volumes/\(volume)/_data" }

    /// Runs a shell script in the volume `data` of a node.
    @discardableResult
    func shell(on node: String, _ script: String) throws -> String {
        let result = try lab.exec(node, ["sh", "-ec", "cd \(folder(volume))\n\(script)"])
        guard result.status == 0 else { throw LabError("\(node): \(script): \(result.errors)") }
        return result.output
    }

    func rows(on node: String, in volume: String? = nil) throws -> [Int] {
        try lab.exec(node, ["cat", "\(folder(volume ?? self.volume))/rows"]).output.split(separator: "\n")
            .compactMap { Int($0) }
    }

    func task() throws -> TaskRow? { try lab.tasks(of: "\(name)_db").first(where: \.isRunning) }

    func awaitWriting(on node: String, seconds: Double = 30) throws {
        try lab.waitUntil("the task runs on \(node)", seconds: seconds) { try task()?.node == node }
        let before = try rows(on: node).count
        try lab.waitUntil("it writes") { try rows(on: node).count > before + 3 }
    }

    /// Expects the rows 1, 2, … without a gap, and at least `count` of them.
    func expectRows(on node: String, atLeast count: Int, sourceLocation: SourceLocation = #_sourceLocation) throws {
        let rows = try rows(on: node)
        let isWhole = rows.count >= count && rows.elementsEqual(1...max(1, rows.count))
        #expect(isWhole, "\(rows.count) rows of \(count), the last: \(rows.suffix(3))", sourceLocation: sourceLocation)
    }

    /// The names of this stack's volumes and copies on a node.
    func volumes(on node: String) throws -> [String] {
        try lab.on(node, "volume", "ls", "--quiet").split(separator: "\n").map(String.init)
            .filter { $0.hasPrefix("\(name)_") }
    }

    func remove() throws { try lab.on("n1", "stack", "rm", name) }
}

@Suite(.serialized, .lab("moves", number: 41, managers: 1, workers: 2)) struct VolumeMoveTests {
    /// Lists everything below `tree` that a move must preserve.
    private static let listing = """
        cd tree
        find . -printf '%p %y %m %U:%G %n %T@ %l\\n' | LC_ALL=C sort | cat -v
        find . -type f -size -100M -exec md5sum {} + | LC_ALL=C sort | cat -v
        python3 -c 'import os; print(os.getxattr("file", "user.note"), os.stat("sparse").st_size, os.stat("sparse").st_blocks < 1000)'
        """

    @Test func aMoveUnderWritesLosesNothingAndDeletesTheOldCopy() throws {
        let stack = try CountingStack("whole", on: "n2")
        try stack.shell(
            on: "n2",
            """
            mkdir -p tree/empty; cd tree; head -c 20000000 /dev/urandom >file; ln file link; ln -s /etc/passwd symlink
            truncate -s 50G sparse; echo end >>sparse; mkfifo pipe; echo odd >"$(printf 'name\\377')"
            chown 70:80 file empty; chmod 4750 file; chmod 1777 empty
            python3 -c 'import os; os.setxattr("file", "user.note", b"kept")'
            """)
        let before = try stack.shell(on: "n2", Self.listing)
        let written = try stack.rows(on: "n2").count
        let said = try stack.lab.exec("n1", ["swarmctl", "volume", "move", stack.volume, "n3"])
        try #require(said.status == 0, "\(said.errors)\(said.output)")
        #expect((said.errors + said.output).contains("whole_log"), "it names the volume that goes along")
        // The old node keeps its data only until the task has run for 10 s, and nothing may use it.
        let old = try stack.rows(on: "n2")
        #expect(old.count > written)
        try stack.lab.waitUntil("the old node says that the volume has moved") {
            let refused = try stack.lab.exec("n2", ["swarmctl", "run", "--rm", "-v", "whole_data:/d", "box:1", "true"])
            #expect(refused.status != 0)
            return refused.errors.contains("has moved")
        }
        #expect(try stack.task()?.node == "n3")
        #expect(try stack.shell(on: "n3", Self.listing) == before)
        try stack.awaitWriting(on: "n3")
        try stack.expectRows(on: "n3", atLeast: old.count + 1)
        try stack.lab.waitUntil("the old copies are deleted") { try stack.volumes(on: "n2").isEmpty }
        try stack.remove()
    }

    @Test func aMoveSurvivesBothDaemonsAndCanBeCancelled() throws {
        let stack = try CountingStack("broken", on: "n2")
        let lab = stack.lab
        let sum = try stack.shell(on: "n2", "head -c 24000000 /dev/urandom >file; md5sum file")
        let first = try #require(try stack.task())
        func awaitCopy(ofMegabytes count: Int) throws {
            try lab.waitUntil("\(count) MB have arrived", seconds: 60) {
                Int(try stack.shell(on: "n3", "du -m file | cut -f 1 | tr -d '\\n'")) ?? 0 >= count
            }
        }
        // The limits keep each move from ending before the test has interrupted it.
        try lab.on("n1", "volume", "move", "--detach", "--bwlimit", "512K", stack.volume, "n3")
        try awaitCopy(ofMegabytes: 1)
        let refused = try lab.exec("n3", ["swarmctl", "run", "--rm", "-v", "broken_data:/d", "box:1", "true"])
        #expect(refused.errors.contains("is a copy"))
        try lab.on("n1", "volume", "move", "--cancel", stack.volume)
        try lab.waitUntil("the partial copy is deleted") { try stack.volumes(on: "n3").isEmpty }
        #expect(try stack.task()?.id == first.id)

        try lab.on("n1", "volume", "move", "--detach", "--bwlimit", "1M", stack.volume, "n3")
        for (megabytes, node) in [(2, "n3"), (6, "n2")] {
            try awaitCopy(ofMegabytes: megabytes)
            try lab.lab("kill", node)
            try lab.lab("start", node)
        }
        #expect(try stack.task()?.id == first.id)
        let written = try stack.rows(on: "n2").count
        try stack.awaitWriting(on: "n3", seconds: 90)
        #expect(try stack.shell(on: "n3", "md5sum file") == sum)
        try stack.expectRows(on: "n3", atLeast: written)
        try stack.remove()
    }

    @Test func aTaskThatCannotStartOnTheTargetKeepsRunning() throws {
        let stack = try CountingStack("stuck", on: "n2")
        // Only n2 has the source of this bind.
        try stack.lab.exec("n2", ["mkdir", "-p", "/var/lib/swarm/only-here"]).expectSuccess()
        try stack.lab.on(
            "n1", "service", "update", "--no-resolve-image", "--update-monitor", "0s", "--mount-add",
            "type=bind,src=/var/lib/swarm/only-here,dst=/here", "stuck_db")
        let first = try #require(try stack.task())
        let said = try stack.lab.exec("n1", ["swarmctl", "volume", "move", stack.volume, "n3"])
        #expect(said.status != 0 && said.errors.contains("only-here"), "\(said.errors)")
        try stack.lab.waitUntil("the copy is deleted") { try stack.volumes(on: "n3").isEmpty }
        #expect(try stack.task()?.id == first.id)
        // The volume is unlocked again.
        try stack.lab.on("n1", "service", "update", "--no-resolve-image", "--force", "stuck_db")
        try stack.awaitWriting(on: "n2")
        try stack.expectRows(on: "n2", atLeast: 1)
        try stack.remove()
    }

    @Test func aStickyTaskWaitsForItsDrainedNodeAndPruneKeepsItsVolumes() throws {
        let stack = try CountingStack("sticky", on: "n3", service: "x-sticky: true")
        let lab = stack.lab
        let drained = try lab.exec("n1", ["swarmctl", "node", "update", "--availability", "drain", "n3"])
        #expect(drained.errors.contains("stopped until the node takes tasks again"))
        try lab.waitUntil("it waits, and says for what") {
            try lab.tasks(of: "sticky_db").contains {
                $0.error.hasPrefix("its volumes are on node n3, which is drained")
            }
        }
        try lab.on("n1", "service", "scale", "sticky_db=0")
        try lab.waitUntil("its containers are gone") {
            try lab.on("n3", "ps", "--all", "--quiet", "--filter", "name=sticky_db").isEmpty
        }
        try lab.on("n3", "volume", "prune", "--all", "--force")
        #expect(try stack.volumes(on: "n3") == ["sticky_data", "sticky_log"])
        // Volumes move without tasks too, and the next task follows them.
        let written = try stack.rows(on: "n3").count
        try lab.on("n1", "volume", "move", stack.volume, "n2")
        #expect(try lab.on("n1", "volume", "move", "sticky_log", "n2").contains("is on n2 already"))
        try lab.on("n1", "node", "update", "--availability", "active", "n3")
        try lab.on("n1", "service", "scale", "sticky_db=1")
        try stack.awaitWriting(on: "n2")
        try stack.expectRows(on: "n2", atLeast: written + 1)
        try stack.remove()
    }
}

extension Command.Result {
    fileprivate func expectSuccess(sourceLocation: SourceLocation = #_sourceLocation) {
        #expect(status == 0, "\(errors)", sourceLocation: sourceLocation)
    }
}
