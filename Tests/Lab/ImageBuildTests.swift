import Foundation
import Testing

/// Builds from Dockerfiles, from the build command to the running container.
extension ContainerTests {
    private static let dockerfile = """
        # syntax=docker/dockerfile:1
        FROM box:1 AS build
        ARG NAME=nobody
        WORKDIR /src
        COPY page.txt ./
        RUN --mount=type=cache,target=/cache --mount=type=secret,id=key <<EOF
        echo built >> /cache/times
        cp /cache/times times
        test ! -e /run/secrets/key || wc -c < /run/secrets/key > size
        echo "$NAME says $(cat page.txt)" > page
        EOF

        FROM scratch
        COPY --from=build /bin/busybox /bin/
        COPY --from=build --chown=1000 /src/ /site/
        USER 1000
        ENTRYPOINT ["/bin/busybox"]
        CMD ["cat", "/site/page"]
        """

    @Test func anImageIsBuiltAndRuns() throws {
        let swarmctl = ContainerClient.swarmctl
        let folder = try #require(Lab.current).folder
        let context = folder + "/site"
        try FileManager.default.createDirectory(atPath: context, withIntermediateDirectories: true)
        func write(_ text: String, _ path: String) throws {
            try text.write(toFile: "\(folder)/\(path)", atomically: true, encoding: .utf8)
        }
        let secret = "hush-\(UUID().uuidString)"
        try write(secret, "key")
        try write(Self.dockerfile, "site/Dockerfile")
        try write("hello", "site/page.txt")
        let options = ["--build-arg", "NAME=ann", "--secret", "id=key,src=\(folder)/key"]
        func build(_ more: String...) throws -> Command.Result {
            let result = try swarmctl.run(["build"] + options + more + [context])
            try #require(result.status == 0, "\(result)")
            return result
        }
        #expect(try build("-t", "site:1").errors.contains("COPY page.txt"))
        #expect(try swarmctl("run", "--rm", "site:1") == "ann says hello")
        let image = try swarmctl("image", "inspect", "-f", "{{.Id}}", "site:1")
        let events = try swarmctl(
            "events", "--since", "5m", "--until", "0s", "--filter", "type=image", "--filter", "image=\(image)",
            "--format", "{{.Action}}")
        #expect(events == "create\ntag", "\(events)")
        #expect(try swarmctl("run", "--rm", "site:1", "cat", "/site/size") == "\(secret.utf8.count)")
        #expect(try build("-q").output == build("-q").output)

        // One step runs again, and its cache mount has kept its content.
        try write("good morning", "site/page.txt")
        _ = try build("-t", "site:1")
        #expect(try swarmctl("run", "--rm", "site:1") == "ann says good morning")
        #expect(try swarmctl("run", "--rm", "site:1", "cat", "/site/times") == "built\nbuilt")

        // The build output contains neither the secret nor its mount point.
        _ = try build("--target", "build", "--output", "type=tar,dest=\(folder)/files.tar")
        let files = try Data(contentsOf: URL(fileURLWithPath: folder + "/files.tar"))
        #expect(files.range(of: Data("src/times".utf8)) != nil)
        #expect(files.range(of: Data(secret.utf8)) == nil && files.range(of: Data("run/secrets".utf8)) == nil)

        try write("FROM box:1\nRUN echo before; exit 5\n", "site/Failing")
        let failure = try swarmctl.run(["build", "-f", context + "/Failing", context])
        #expect(failure.status != 0 && failure.errors.contains("Failing:2"), "\(failure)")
        #expect(failure.errors.contains("non-zero code: 5") && failure.errors.contains("  before"), "\(failure)")
    }

    @Test func stackDeployBuildsItsImage() throws {
        let swarmctl = ContainerClient.swarmctl
        let lab = try #require(Lab.current)
        let folder = lab.folder + "/brought"
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        let file = """
            services:
              web:
                image: brought:1
                build:
                  dockerfile_inline: |
                    FROM box:1
                    RUN echo here > /page
                init: true
                command: ["sh", "-c", "cat /page; exec sleep 1000"]
            """
        try file.write(toFile: folder + "/compose.yml", atomically: true, encoding: .utf8)
        // Without `--build`, the image would be requested from Docker Hub.
        try swarmctl("stack", "deploy", "--build", "-c", folder + "/compose.yml", "brought")
        try lab.waitUntil("it has its page") { try swarmctl("service", "logs", "--raw", "brought_web") == "here" }
        let format = "{{.Spec.TaskTemplate.ContainerSpec.Image}}"
        let image = try swarmctl("service", "inspect", "--format", format, "brought_web")
        #expect(image.hasPrefix("brought:1@sha256:"), "\(image)")
        try swarmctl("stack", "rm", "brought")
    }
}
