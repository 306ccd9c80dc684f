import ClusterModel
import Compose
import Deploying
import Testing

@testable import StackClient
@testable import SwarmCommands

/// `entrypoint: ""` for daemons that start no container without an entrypoint.
@Suite struct EmptyEntrypointTests {
    private func plan(_ service: String) throws -> StackPlan {
        let loader = ComposeLoader(stack: "s", environment: [:], folder: "/", readFile: { _ in [] })
        return try loader.load([ComposeFile(name: "c.yml", bytes: Array("services: {web: \(service)}\n".utf8))])
    }

    @Test func theCommandReplacesAnEmptyEntrypoint() throws {
        var plan = try plan("{image: a, entrypoint: '', command: [serve, -v], x-pre-deploy: [migrate, up]}")
        #expect(plan.services[0].spec.task.container.command == [""])
        #expect(plan.fillEntrypoints().isEmpty)
        let web = plan.services[0]
        #expect(web.spec.task.container.command == ["serve", "-v"] && web.spec.task.container.arguments.isEmpty)
        let job = try #require(web.procedure.hook).job(for: web.spec, hasTasks: false)
        #expect(job.task.container.command == ["migrate", "up"] && job.task.container.arguments.isEmpty)
    }

    @Test func theImagesEntrypointIsKeptWithoutACommand() throws {
        var plan = try plan("{image: a, entrypoint: []}")
        #expect(plan.fillEntrypoints() == ["s_web"])
        #expect(plan.services[0].spec.task.container.command.isEmpty)
    }
}
