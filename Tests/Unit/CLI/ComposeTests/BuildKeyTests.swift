import Compose
import Testing

/// Merging `build` across files, and resolving its directories.
@Suite struct BuildKeyTests {
    private func build(_ texts: [String], files: [String: String] = [:]) throws -> BuildDefinition {
        let loader = loader(environment: ["HOME": "/root"], files: files)
        return try #require(try loader.load(composeFiles(texts)).services.first?.build)
    }

    @Test func `Short and long build syntax are merged`() throws {
        let build = try build([
            "services: {web: {build: ./web}}", "services: {web: {build: {target: dev, args: [A=1, B=1]}}}",
            "services: {web: {build: {args: {A: 2}}}}",
        ])
        #expect(build.context == "/srv/stack/web" && build.target == "dev" && build.arguments == ["A": "2", "B": "1"])
        #expect(
            try self.build(["services: {web: {build: {target: dev}}}", "services: {web: {build: ~/web}}"]).target
                == "dev")
        #expect(try self.build(["services: {web: {build: ~/web}}"]).context == "/root/web")
    }

    @Test func `Build contexts of an included project are relative to its directory`() throws {
        let included =
            "services: {web: {build: {target: dev, additional_contexts: [more=../more, base=docker-image://a]}}}"
        let build = try build(["include: [sub/compose.yml]"], files: ["/srv/stack/sub/compose.yml": included])
        #expect(build.context == "/srv/stack/sub")
        #expect(build.contexts == ["more": "/srv/stack/more", "base": "docker-image://a"])
    }
}
