import Foundation
import Testing

extension Lab {
    /// Runs a shell script on a host, and returns its output. A nonzero exit fails the test.
    @discardableResult
    func script(_ host: String, _ text: String) throws -> String {
        let result = try exec(host, ["sh", "-ec", text])
        guard result.status == 0 else { throw LabError("\(host): \(text): \(result.errors)\(result.output)") }
        return result.output.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    /// The error output of a script that must fail.
    func refusal(_ host: String, _ text: String) throws -> String {
        let result = try exec(host, ["sh", "-ec", text])
        #expect(result.status != 0, "\(text)")
        return result.errors
    }

    static let volumesFolder = "/var/lib/swarm/volumes"

    static func data(_ volume: String) -> String { "\(volumesFolder)/\(volume)/_data" }

    /// Restarts a node that has no volumes yet, with a small disk for them.
    func limitVolumes(of node: String, toMegabytes size: Int) throws {
        try lab("kill", node)
        try script(node, "mount -t tmpfs -o size=\(size)m,mode=700 tmpfs \(Lab.volumesFolder)")
        try lab("start", node)
        try waitUntil("\(node) is ready") {
            try on("n1", "node", "ls", "--format", "{{.Hostname}} {{.Status}}").contains("\(node) Ready")
        }
    }

    /// Waits until the list of the cluster's volumes contains one of the texts, and returns the list.
    @discardableResult
    func awaitVolumeList(with texts: String..., sourceLocation: SourceLocation = #_sourceLocation) throws -> String {
        var list = ""
        try waitUntil(
            "the volumes' list has one of \(texts)", seconds: 60,
            {
                list = try on("n1", "volume", "ls", "--cluster")
                return texts.contains { list.contains($0) }
            }, sourceLocation: sourceLocation)
        return list
    }
}
