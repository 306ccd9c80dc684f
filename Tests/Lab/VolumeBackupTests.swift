import Foundation
import Testing

/// Backups to a folder. Each test continues with the state of the one before.
@Suite(
    .serialized, .enabled(if: ClientTests.isHere("restic"), "needs restic: apt install restic"),
    .lab("volume-backup", number: 61, managers: 1, workers: 1))
struct VolumeBackupTests {
    private let lab: Lab
    /// All hosts see the lab's folder.
    private var repository: String { "\(lab.folder)/repository" }
    private var passwordFile: String { "\(lab.folder)/password" }
    private var restic: String { "restic --no-cache -r \(repository) -p \(passwordFile)" }
    /// Takes no lock, because the node locks the repository for its keep rules at a time of its own.
    private var reader: String { "\(restic) --no-lock" }

    init() throws { lab = try #require(Lab.current) }

    @Test func aStacksVolumeIsBackedUpByItselfAndResticReadsIt() throws {
        let printed = try lab.on("n1", "volume", "repository", "add", repository)
        let password = try #require(printed.split(separator: "\n").first { $0.hasPrefix("    ") })
        try password.dropFirst(4).write(toFile: passwordFile, atomically: true, encoding: .utf8)
        let text = """
            services:
              db:
                image: box:1
                init: true
                command: [sh, -c, 'while :; do echo row >>/data/rows; sleep 0.1; done']
                volumes: ["data:/data"]
                deploy: {placement: {constraints: [node.hostname==n2]}}
            volumes:
              data:
                x-backup: {to: "\(repository)", keep: 7d, before: "echo dumped >/data/dump", freeze: 60s}
            """
        let file = "\(lab.folder)/compose.yml"
        try text.write(toFile: file, atomically: true, encoding: .utf8)
        try lab.on("n1", "stack", "deploy", "--quiet", "--resolve-image", "never", "-c", file, "shop")
        try lab.waitUntil("the first backup is made", seconds: 60) {
            try lab.on("n1", "volume", "ls", "--backups", "--format", "{{.Name}} {{.Node}} {{.Kind}}")
                == "shop_data n2 scheduled"
        }
        try lab.script("n2", "echo first >\(Lab.data("shop_data"))/mark")
        let saved = try lab.on("n1", "volume", "backup", "shop_data")
        #expect(saved.hasPrefix("Saved shop_data") && !saved.contains("live"))
        // The node may still hold the lock of its keep rules.
        try lab.waitUntil("restic finds no error") { try lab.exec("n1", ["sh", "-c", "\(restic) check"]).status == 0 }
        let out = "\(lab.folder)/plain"
        #expect(try lab.script("n1", "\(reader) snapshots --tag scheduled").contains("created=20"))
        let files = try lab.script(
            "n1", "\(reader) restore latest --target \(out) >&2; cd \(out)/_data; cat mark dump rows")
        #expect(files.hasPrefix("first\ndumped\nrow\n"))
        #expect(try lab.refusal("n1", "swarmctl volume repository rm -f \(repository)").contains("in use by shop_db"))
    }

    @Test func aRestoreKeepsThePresentVolumeAndRefusesOneInUse() throws {
        try lab.script("n2", "echo second >\(Lab.data("shop_data"))/mark")
        #expect(try lab.refusal("n1", "swarmctl volume restore shop_data").contains("service scale shop_db=0"))
        try lab.on("n1", "volume", "restore", "shop_data", "--as", "earlier")
        #expect(try lab.script("n2", "cat \(Lab.data("earlier"))/mark") == "first")
        try lab.on("n1", "service", "scale", "shop_db=0")
        try lab.waitUntil("the task has exited") { try lab.on("n2", "ps", "--quiet").isEmpty }
        let printed = try lab.on("n1", "volume", "restore", "shop_data")
        let kept = try #require(printed.components(separatedBy: "is now ").last?.prefix { $0 != ":" })
        let marks = try lab.script("n2", "cat \(Lab.data("shop_data"))/mark \(Lab.data(String(kept)))/mark")
        #expect(marks == "first\nsecond")
    }

    @Test func aRestoreRenewsTheStandbyCopyAtOnce() throws {
        func marks() throws -> [String] {
            try ["n1", "n2"].map { try lab.script($0, "cat \(Lab.data("safe"))/mark 2>/dev/null || true") }
        }
        try lab.on("n2", "run", "--rm", "-v", "safe:/data", "box:1", "sh", "-c", "echo saved >/data/mark")
        try lab.awaitVolumeList(with: "safe")
        try lab.on("n1", "volume", "backup", "safe")
        try lab.script("n2", "echo later >\(Lab.data("safe"))/mark")
        try lab.on(
            "n1", "service", "create", "--quiet", "--no-resolve-image", "--init", "--name", "safe", "--mount",
            "source=safe,target=/data,volume-label=swarm.standby=1h", "box:1", "sleep", "1000")
        try lab.waitUntil("the copy is made") { try marks() == ["later", "later"] }
        try lab.on("n1", "service", "scale", "safe=0")
        try lab.waitUntil("the task has exited") { try lab.on("n2", "ps", "--quiet").isEmpty }
        try lab.on("n1", "volume", "restore", "safe")
        try lab.waitUntil("the copy has the restored data") { try marks() == ["saved", "saved"] }
        try lab.on("n1", "service", "rm", "safe")
    }

    @Test func aTasksVolumesAreBackedUpAndRestoredAtOneMoment() throws {
        let label = "volume-label=swarm.backup=\(repository)"
        try lab.on(
            "n1", "service", "create", "--quiet", "--no-resolve-image", "--init", "--name", "two", "--constraint",
            "node.hostname==n2", "--mount", "source=log,target=/log,\(label)", "--mount",
            "source=tables,target=/tables,\(label)", "--mount",
            "source=dump,target=/dump,\(label),volume-label=swarm.backup.before=false | cat", "box:1", "sh", "-c",
            "while :; do echo >>/log/f; echo >>/tables/f; sleep 0.05; done")
        for name in ["log", "tables", "dump"] { try lab.awaitVolumeList(with: name) }
        #expect(try lab.refusal("n1", "swarmctl volume backup dump").contains("exit code 1"))
        try lab.on("n1", "volume", "backup", "log")
        try lab.on("n1", "service", "rm", "two")
        try lab.waitUntil("the task has exited") { try lab.on("n2", "ps", "--quiet").isEmpty }
        #expect(try lab.on("n1", "volume", "restore", "--together", "tables").contains("Restored log"))
        let rows = try ["log", "tables"].compactMap { Int(try lab.script("n2", "wc -l <\(Lab.data($0))/f")) }
        #expect(rows.count == 2 && (0...1).contains(rows[0] - rows[1]), "\(rows)")
    }

    @Test func aNewClusterNeedsOnlyThePassword() throws {
        try lab.on("n1", "backup", "--key-file", "\(lab.folder)/key", "--to", repository)
        try lab.on("n1", "leave", "--force")
        try lab.on("n1", "init", "--advertise-addr", lab.address(of: "n1"))
        let add = "swarmctl volume repository add \(repository)"
        #expect(try lab.refusal("n1", add).contains("give its password"))
        #expect(try lab.refusal("n1", "RESTIC_PASSWORD=other \(add)").contains("wrong password"))
        try lab.script("n1", "\(add) --password-file \(passwordFile)")
        try lab.on(
            "n1", "service", "create", "--detach", "--no-resolve-image", "--init", "--name", "again", "--mount",
            "source=shop_data,target=/data,volume-label=swarm.backup=\(repository)", "box:1", "sleep", "1000")
        func tasks() throws -> String {
            try lab.on("n1", "service", "ps", "--no-trunc", "--format", "{{.CurrentState}} {{.Error}}", "again")
        }
        try lab.waitUntil("the task waits for its data") { try tasks().contains(/^Pending.*shop_data/) }
        try lab.on("n1", "volume", "restore", "shop_data")
        try lab.waitUntil("the task runs") { try tasks().hasPrefix("Running") }
        #expect(try lab.script("n1", "cat \(Lab.data("shop_data"))/mark") == "first")
        let file = "\(lab.folder)/cluster.backup"
        try lab.script("n1", "\(reader) dump --tag cluster latest cluster.backup >\(file); swarmctl leave --force")
        try lab.on("n1", "restore", "--key-file", "\(lab.folder)/key", "--advertise-addr", lab.address(of: "n1"), file)
        #expect(try lab.on("n1", "service", "ls", "--format", "{{.Name}}") == "shop_db")
    }
}

/// Backups to servers that the tests start on a host of the lab.
@Suite(
    .serialized, .enabled(if: ClientTests.isHere("restic"), "needs restic: apt install restic"),
    .lab("remote-backup", number: 62, managers: 1))
struct RemoteBackupTests {
    private let lab: Lab

    init() throws { lab = try #require(Lab.current) }

    private static let moto = FileManager.default.currentDirectoryPath + "/.build/moto"

    private func serving(_ command: String, port: Int, _ body: (_ pid: String) throws -> Void) throws {
        func listens() throws -> Bool { try lab.script("registry", "ss -Hltn").contains(":\(port) ") }
        try lab.waitUntil("the port is free") { try !listens() }
        let pid = try lab.script("registry", "\(command) >\(lab.folder)/server-\(port).log 2>&1 & echo $!")
        defer { _ = try? lab.exec("registry", ["sh", "-c", "kill \(pid)"]) }
        try lab.waitUntil("the server listens") { try listens() }
        try body(pid)
    }

    private func backUpAndRestore(_ volume: String, in location: String) throws {
        try lab.on("n1", "run", "--rm", "-v", "\(volume):/data", "box:1", "sh", "-c", "echo rows >/data/file")
        try lab.waitUntil("the manager knows the volume") {
            try lab.on("n1", "volume", "ls", "--cluster").contains(volume)
        }
        try lab.on("n1", "volume", "backup", volume, "--to", location)
        try lab.on("n1", "volume", "restore", volume, "--from", location, "--as", "\(volume)-again")
        #expect(try lab.script("n1", "cat \(Lab.data("\(volume)-again"))/file") == "rows")
    }

    @Test(.enabled(if: FileManager.default.fileExists(atPath: moto), "no S3 server in .build/moto: make client-deps"))
    func aVolumeIsBackedUpToS3AndTheServersFailuresAreReported() throws {
        let address = lab.registryAddress
        let location = "s3:http://\(address):9000/bucket/cluster"
        let variables = "AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test-secret RESTIC_PASSWORD=password"
        let backUp = "swarmctl volume backup in-s3 --to \(location)"
        // The lab has no DNS server for a server's lookup of its own name.
        let python = "RES_OPTIONS='timeout:1 attempts:1' /usr/bin/python3"
        try serving("PYTHONPATH='\(Self.moto)' \(python) -m moto.server -H \(address) -p 9000", port: 9000) { pid in
            try lab.script("n1", "\(variables) swarmctl volume repository add \(location)")
            try backUpAndRestore("in-s3", in: location)
            try lab.stop(pid, on: "registry", signal: "STOP")
            let refusal = Result { try lab.refusal("n1", backUp) }
            try lab.stop(pid, on: "registry", signal: "CONT")
            #expect(try refusal.get().contains("the repository \(location) made no progress for 30 seconds"))
            try lab.script("n1", "\(backUp); \(variables) restic --no-cache -r \(location) check --read-data")
        }
        let busy = """
            import http.server
            class Busy(http.server.BaseHTTPRequestHandler):
                def do_GET(self): self.send_error(503)
                do_HEAD = do_PUT = do_GET
            http.server.ThreadingHTTPServer(("\(address)", 9000), Busy).serve_forever()
            """
        try serving("\(python) -c '\(busy)'", port: 9000) { _ in
            let refusal = try lab.refusal("n1", backUp)
            #expect(refusal.contains(location) && refusal.contains("check its server"), "\(refusal)")
        }
    }

    @Test(.enabled(if: ClientTests.isHere("/usr/sbin/sshd"), "needs sshd: apt install openssh-server"))
    func aVolumeIsBackedUpBySFTPOnlyToAKnownHost() throws {
        let (folder, address) = (lab.folder, lab.registryAddress)
        try lab.script(
            "registry",
            """
            mkdir -p /run/sshd; cd \(folder)
            for name in host user; do ssh-keygen -q -N '' -t ed25519 -f $name.key; done
            echo "[\(address)]:2222 $(cat host.key.pub)" >known; echo "[\(address)]:2222 $(cat user.key.pub)" >other
            """)
        let server =
            "/usr/sbin/sshd -D -e -f /dev/null -h \(folder)/host.key -p 2222 -o PidFile=none -o StrictModes=no "
            + "-o AuthorizedKeysFile=\(folder)/user.key.pub -o 'Subsystem=sftp internal-sftp'"
        let location = "sftp://root@\(address):2222/\(folder)/by-sftp"
        let add = "RESTIC_PASSWORD=password swarmctl volume repository add \(location) --identity \(folder)/user.key"
        try serving(server, port: 2222) { _ in
            #expect(try lab.refusal("n1", "\(add) --known-hosts \(folder)/other").contains("host key"))
            try lab.script("n1", "\(add) --known-hosts \(folder)/known")
            try backUpAndRestore("by-sftp", in: location)
            try lab.script("n1", "RESTIC_PASSWORD=password restic --no-cache -r \(folder)/by-sftp check --read-data")
        }
    }
}
