import Foundation
import Testing

/// The current `docker` CLI with its plugins, as `make test-deps` installs it.
enum DockerPlugins {
    static let docker = ".build/docker-clients/usr/bin/docker"
    static let isHere = FileManager.default.isExecutableFile(atPath: docker)
    static let environment = ["DOCKER_CONFIG": ".build/docker-clients/config"]
}

/// Calls buildx with files in a folder of its own.
private struct Buildx {
    let folder: String
    private let lab: Lab

    init(_ name: String) throws {
        lab = try #require(Lab.current)
        folder = "\(lab.folder)/\(name)"
    }

    func write(_ text: String, _ path: String) throws {
        let path = "\(folder)/\(path)"
        let parent = URL(fileURLWithPath: path).deletingLastPathComponent()
        try FileManager.default.createDirectory(at: parent, withIntermediateDirectories: true)
        try text.write(toFile: path, atomically: true, encoding: .utf8)
    }

    func text(_ path: String) throws -> String { try String(contentsOfFile: "\(folder)/\(path)", encoding: .utf8) }

    func docker(_ arguments: [String]) throws -> Command.Result {
        try Command.run(
            ["timeout", "90", DockerPlugins.docker] + arguments,
            environment: DockerPlugins.environment.merging([
                "DOCKER_HOST": "unix://\(lab.folder)/n1/swarm.sock", "BUILDX_CONFIG": folder + "/state",
            ]) { $1 })
    }

    /// Returns the image's id, or an empty string if there is no such image.
    func image(_ name: String) throws -> String {
        let found = try docker(["image", "inspect", "-f", "{{.Id}}", name])
        return found.status == 0 ? found.output : ""
    }
}

/// `docker build` with buildx, which speaks BuildKit's protocol.
extension ContainerTests {
    private static let dockerfile = """
        FROM box:1 AS files
        ARG NAME=nobody
        COPY page.txt /site/
        COPY --from=more extra.txt /site/
        RUN --mount=type=secret,id=key,required wc -c < /run/secrets/key > /site/size; echo "$NAME builds"
        FROM files
        RUN echo ready > /site/state
        CMD ["cat", "/site/page.txt", "/site/extra.txt", "/site/size", "/site/state"]
        """

    @Test(.enabled(if: DockerPlugins.isHere, "no docker in .build/docker-clients: make test-deps"))
    func buildxBuildsCachesAndExportsAnImage() throws {
        let buildx = try Buildx("buildx")
        let (folder, write, docker) = (buildx.folder, buildx.write, buildx.docker)
        let site = folder + "/site"
        func build(_ more: String...) throws -> Command.Result {
            let options = [
                "--progress", "plain", "-f", site + "/web.Dockerfile", "--secret", "id=key,src=\(folder)/key",
                "--build-context", "more=\(folder)/more", "--build-arg", "NAME=ann",
            ]
            return try docker(["build"] + options + more + [site])
        }
        try write(Self.dockerfile, "site/web.Dockerfile")
        try write("hello\n", "site/page.txt")
        try write("large", "site/ignored/file")
        try write("ignored\n", "site/.dockerignore")
        try write("more\n", "more/extra.txt")
        try write("12345678", "key")

        let first = try build("-t", "buildx:1")
        try #require(first.status == 0, "\(first)")
        #expect(first.errors.contains("ann builds") && first.errors.contains("naming to docker.io/library/buildx:1"))
        let said = try docker(["run", "--rm", "buildx:1"])
        #expect(said.output == "hello\nmore\n8\nready\n", "\(said)")
        let again = try build("-t", "buildx:1")
        #expect(again.errors.contains("RUN echo ready > /site/state\n") && again.errors.contains("CACHED"), "\(again)")

        // Export the result to a client directory, and as an archive.
        let files = try build("--output", folder + "/files")
        #expect(files.status == 0, "\(files)")
        #expect(try String(contentsOfFile: folder + "/files/site/page.txt", encoding: .utf8) == "hello\n")
        #expect(!FileManager.default.fileExists(atPath: folder + "/files/ignored"))
        let archive = try build("--output", "type=docker,dest=\(folder)/image.tar")
        #expect(archive.status == 0, "\(archive)")
        #expect(try docker(["load", "-i", folder + "/image.tar"]).output.contains("Loaded image"))

        try write("FROM box:1\nRUN echo before; exit 5\n", "site/web.Dockerfile")
        let failure = try build()
        #expect(failure.status != 0 && failure.errors.contains("web.Dockerfile:2"), "\(failure)")
        #expect(failure.errors.contains("non-zero code: 5") && failure.errors.contains("before"), "\(failure)")

        // The client's standard input is /dev/null.
        let empty = try docker(["build", "-"])
        #expect(empty.status != 0 && empty.errors.contains("the Dockerfile cannot be empty"), "\(empty)")
    }

    /// The client sends a ping for nearly every message, and the HTTP/2 library accepts only 200 in 30 seconds.
    @Test(.enabled(if: DockerPlugins.isHere, "no docker in .build/docker-clients: make test-deps"))
    func buildxShowsEveryLineOfAVerboseStep() throws {
        let buildx = try Buildx("chatty")
        func lines(_ command: String) throws -> Int {
            try buildx.write("FROM box:1\nRUN \(command)\n", "Dockerfile")
            let result = try buildx.docker(["build", "--progress", "plain", "--no-cache", buildx.folder])
            #expect(result.status == 0, "\(result.errors.suffix(2_000))")
            return result.errors.split(separator: "\n").count { $0.hasSuffix(" line") }
        }
        #expect(try lines("i=0; while [ $i -lt 1000 ]; do i=$((i+1)); echo line; usleep 2000; done") == 1_000)
        #expect(try lines("yes line | head -n 50000") == 50_000)
    }

    /// A build that is exported to the client leaves the node's images unchanged.
    @Test(.enabled(if: DockerPlugins.isHere, "no docker in .build/docker-clients: make test-deps"))
    func buildxExportsToTheClientAndShowsLongErrors() throws {
        let buildx = try Buildx("outputs")
        func build(_ more: String...) throws -> Command.Result {
            try buildx.docker(["build", "--progress", "plain"] + more + [buildx.folder + "/site"])
        }
        // The Dockerfile is reached through two symlinks, and a sibling directory has almost the same name.
        try buildx.write("FROM box:1\nCMD [\"first\"]\n", "site/v2/Dockerfile")
        try buildx.write(String(repeating: "x", count: 2 << 20), "site/dockerfile/large")
        for (link, target) in [("Dockerfile", "current/Dockerfile"), ("current", "v2")] {
            try FileManager.default.createSymbolicLink(
                atPath: "\(buildx.folder)/site/\(link)", withDestinationPath: target)
        }
        let first = try build("-t", "outputs:1")
        try #require(first.status == 0, "\(first)")
        let image = try buildx.image("outputs:1")

        let links = "RUN mkdir /new && cd /new && echo a > file && ln file same && ln -s file link && ln link twin"
        try buildx.write("FROM box:1\n\(links)\n", "site/v2/Dockerfile")
        let files = try build("--output", buildx.folder + "/files")
        try #require(files.status == 0, "\(files)")
        for name in ["file", "same", "link", "twin"] { #expect(try buildx.text("files/new/\(name)") == "a\n") }
        let archive = try build("-t", "outputs:1", "-t", "outputs:2", "-o", "type=oci,dest=\(buildx.folder)/image.tar")
        try #require(archive.status == 0, "\(archive)")
        #expect(try buildx.image("outputs:1") == image && buildx.image("outputs:2") == "")
        #expect(try buildx.docker(["load", "-i", buildx.folder + "/image.tar"]).output.contains("outputs:2"))
        #expect(try buildx.image("outputs:1") != image && buildx.image("outputs:2") != "")
        #expect(try build("-o", "type=cacheonly", "--label", "a=b").status == 0)
        try #require(Lab.current).waitUntil("the image of a build for its files is gone") {
            try buildx.docker(["images", "-q", "--filter", "label=a=b"]).output == ""
        }

        // More error output than fits in a header.
        let long =
            "i=0; while [ $i -lt 30 ]; do printf '%5000s\\n' é | tr ' ' %; i=$((i+1)); done; echo the end; exit 5"
        try buildx.write("FROM box:1\nRUN \(long)\n", "site/v2/Dockerfile")
        let failure = try build()
        #expect(failure.status != 0 && failure.errors.contains("non-zero code: 5"), "\(failure.errors.suffix(2_000))")
        #expect(failure.errors.hasSuffix("the end\n"), "\(failure.errors.suffix(2_000))")
    }

    @Test(.enabled(if: DockerPlugins.isHere, "no docker in .build/docker-clients: make test-deps"))
    func bakeBuildsManyImages() throws {
        let buildx = try Buildx("bake")
        let count = 40
        let names = (1...count).map { "t\($0)" }
        try buildx.write("FROM box:1\nCOPY page.txt /\n", "Dockerfile")
        try buildx.write("FROM base\nARG NAME\nENV NAME=$NAME\nCOPY page.txt /again\n", "Last")
        try buildx.write("hello\n", "page.txt")
        let targets = names.map { name in
            """
            target "\(name)" {
              dockerfile = "Last"
              contexts = { base = "target:base" }
              args = { NAME = "\(name)" }
              tags = ["bake-\(name):1"]
            }
            """
        }
        let all = names.map { "\"\($0)\"" }.joined(separator: ", ")
        try buildx.write(
            "group \"default\" { targets = [\(all)] }\ntarget \"base\" {}\n" + targets.joined(separator: "\n"),
            "docker-bake.hcl")
        func bake() throws -> Command.Result {
            let file = buildx.folder + "/docker-bake.hcl"
            return try buildx.docker([
                "buildx", "bake", "--progress", "plain", "-f", file, "--set", "*.context=\(buildx.folder)",
            ])
        }
        // The second time all of it is cached.
        for _ in 1...2 {
            let result = try bake()
            try #require(result.status == 0, "\(result.errors.suffix(4_000))")
        }
        let said = try buildx.docker(["run", "--rm", "bake-t\(count):1", "sh", "-c", "echo $NAME; cat /again"])
        #expect(said.output == "t\(count)\nhello\n", "\(said)")

        // When a target that others depend on fails, the client shows the real cause.
        try buildx.write("FROM box:1\nRUN echo no rule; exit 5\n", "Dockerfile")
        let failure = try bake()
        #expect(failure.status != 0 && failure.errors.contains("non-zero code: 5"), "\(failure.errors.suffix(4_000))")
        #expect(!failure.errors.contains("CancellationError"), "\(failure.errors.suffix(4_000))")
    }

    /// The client sends its own build definitions, both to read the repository's files and to name it as a context.
    @Test(.enabled(if: DockerPlugins.isHere, "no docker in .build/docker-clients: make test-deps"))
    func bakeBuildsARepository() throws {
        let buildx = try Buildx("repositories")
        let repository = buildx.folder + "/web"
        try buildx.write("FROM box:1\nCOPY page.txt /\n", "web/Dockerfile")
        try buildx.write("hello\n", "web/page.txt")
        try buildx.write("target \"default\" { tags = [\"repository:1\"] }\n", "web/docker-bake.hcl")
        let author = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
        for command in [["init", "-q"], ["add", "."], author + ["commit", "-q", "-m", "Add the site"]] {
            let result = try Command.run(["git", "-C", repository] + command, environment: [:])
            try #require(result.status == 0, "\(result)")
        }
        // The git daemon exits with the lab's namespaces.
        _ = try #require(Lab.current).exec(
            "n1",
            [
                "git", "daemon", "--detach", "--reuseaddr", "--export-all", "--listen=127.0.0.1",
                "--base-path=\(buildx.folder)",
            ])
        let result = try buildx.docker(["buildx", "bake", "--progress", "plain", "git://127.0.0.1/web"])
        try #require(result.status == 0, "\(result.errors.suffix(4_000))")
        #expect(try buildx.docker(["run", "--rm", "repository:1", "cat", "/page.txt"]).output == "hello\n")
    }
}
