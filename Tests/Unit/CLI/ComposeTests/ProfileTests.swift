import Compose
import Testing

@Suite struct ProfileTests {
    private let text = """
        services:
          web: {image: web, depends_on: [debug]}
          debug: {image: debug, profiles: [debug, all]}
          load: {image: load, hostname: "$TAG", profiles: load}
        """

    private func plan(_ profiles: [String], _ variable: String? = nil) throws -> StackPlan {
        var loader = loader(environment: variable.map { ["COMPOSE_PROFILES": $0] } ?? [:])
        loader.profiles = profiles
        return try loader.load(composeFiles([text]))
    }

    @Test func aServiceWithProfilesRunsWhereOneOfThemIsAskedFor() throws {
        #expect(try plan([]).services.map(\.key) == ["web"])
        #expect(try plan(["all"]).services.map(\.key) == ["debug", "web"])
        #expect(try plan([], "load, debug").services.map(\.key) == ["debug", "load", "web"])
        #expect(try plan(["debug"], "load").services.map(\.key) == ["debug", "web"])
        #expect(try plan(["*"]).services.count == 3)
    }

    /// Services that a profile excludes cause no warnings of their own.
    @Test func profilesThatNoServiceHasAreNamed() throws {
        #expect(
            try plan(["degub"]).warnings.map(\.description) == [
                "compose.yml: no service has the profile degub",
                "compose.yml:2: services.web.depends_on names debug, which its profile leaves out, and is ignored",
            ])
        #expect(try plan(["debug"], "other").warnings.isEmpty)
    }

    @Test func printedConfigKeepsTheSelectedServicesWithoutProfiles() throws {
        var loader = loader()
        loader.profiles = ["debug"]
        let printed = try loader.merge(composeFiles([text])).text
        #expect(try load(printed).services.map(\.key) == ["debug", "web"])
    }

    @Test func printedConfigHasNoOptionalDependencyOnAnInactiveService() throws {
        let text = """
            services:
              web: {image: web, depends_on: {debug: {required: false}, db: {required: false}}}
              db: {image: db, depends_on: [debug], x-swarm-depends-on: {debug: {required: false}}}
              debug: {image: tool, profiles: [tools]}
            """
        let files = composeFiles([text])
        for printed in [try loader().merge(files).text, try loader().mergeKeepingVariables(files).text] {
            #expect(!printed.contains("debug") && printed.ranges(of: "depends").count == 1, "\(printed)")
            #expect(try load(printed).services.map { $0.dependencies.map(\.service) } == [[], ["db"]])
        }
    }
}
