import Foundation
import Testing

/// A stack with features that 0.3.0 is the first to store: stable addresses, a route of the front door, a bind without
/// the mounts below it, and a volume with a standby copy and backups.
struct StoredStack {
    private let lab: Lab
    private let task: TaskRow
    private static let page = "\(Lab.data("kept_data"))/index.html"

    /// Deploys the stack with the cluster's old `swarmctl`.
    init(in cluster: UpgradedCluster) throws {
        let lab = cluster.lab
        let (repository, file) = ("\(lab.folder)/repository", "\(lab.folder)/kept.yml")
        let text = """
            services:
              site:
                image: box:1
                init: true
                command: [httpd, -f, -p, "80", -h, /data]
                volumes:
                  - data:/data
                  - {type: bind, source: /usr, target: /host, read_only: true, bind: {recursive: disabled}}
                x-http: {host: kept.test, port: 80}
                deploy: {endpoint_mode: stable, placement: {constraints: ["node.hostname in (n1, n2)"]}}
            volumes:
              data: {x-standby: 2s, x-backup: {to: "\(repository)"}}
            """
        try text.write(toFile: file, atomically: true, encoding: .utf8)
        try cluster.then(["volume", "repository", "add", repository])
        try cluster.then(["stack", "deploy", "--quiet", "--resolve-image", "never", "-c", file, "kept"])
        let running = try lab.tasks(of: "kept_site").filter(\.isRunning)
        self.task = try #require(running.first)
        self.lab = lab
        try publish("before")
        // The first scheduled backup may be in progress.
        try lab.waitUntil("the volume is backed up", seconds: 60) {
            try cluster.then(["volume", "backup", "kept_data"]).contains("Saved kept_data")
        }
    }

    /// Writes the page, and waits until the standby copy has it and every node's front door serves it.
    private func publish(_ text: String) throws {
        _ = try lab.script(task.node, "echo \(text) >\(Self.page)")
        let standby = task.node == "n1" ? "n2" : "n1"
        try lab.waitUntil("the standby copy has the page", seconds: 60) {
            try lab.script(standby, "cat \(Self.page)") == text
        }
        for node in lab.nodes {
            try lab.waitUntil("the front door of \(node) serves the page") {
                try lab.script("outside", "curl -sS -m 2 -H 'Host: kept.test' http://\(lab.address(of: node))/") == text
            }
        }
    }

    /// Checks that the upgraded cluster still runs the same task, restores the old backup, refreshes the standby copy
    /// and routes requests.
    func checkAndRemove() throws {
        let running = try lab.tasks(of: "kept_site").filter(\.isRunning)
        #expect(running.map(\.id) == [task.id])
        try lab.on("n1", "volume", "restore", "kept_data", "--as", "earlier")
        let restored = try lab.script(task.node, "cat \(Lab.data("earlier"))/index.html")
        #expect(restored == "before")
        try publish("after")
        try lab.on("n1", "stack", "rm", "kept")
    }
}
