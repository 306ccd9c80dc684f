import ClusterModel
import DockerSchema
import EngineCore
package import EnginePorts
import HTTPTypes
import HummingbirdCore
import LinuxSystem
import NIOCore
import Primitives

extension ContainerAPI {
    /// Streams one sample per second, or returns a single one. A single sample of an active container takes a second,
    /// to include a previous reading, unless `one-shot` is set.
    func containerStats(_ name: String, _ exchange: Exchange) async throws -> Response {
        let container = try await containers.container(name)
        guard exchange.query.flag("stream", default: true) else {
            let isOneShot = exchange.query.flag("one-shot") || !container.state.isActive
            let subject = UsageText(id: container.id, name: container.name)
            guard let text = try await Self.usage(of: [subject], containers, isOneShot: isOneShot).first else {
                throw Failure.noSuchContainer(name)
            }
            return Reply.json(text: text)
        }
        let body = exchange.request.body
        return Response(
            // Watching for the client's disconnect consumes the connection's input, so it cannot serve another request.
            status: .ok, headers: [.contentType: "application/json", .connection: "close"],
            body: .streamed(watching: body) { writer in
                try await Self.write(usageFeed.lines(of: container.id, named: container.name), to: &writer)
            })
    }

    @concurrent
    private static func write(_ lines: AsyncStream<ByteBuffer>, to writer: inout any ResponseBodyWriter) async throws {
        for await line in lines { try await writer.write(line) }
    }

    /// The stats JSON of each container. Containers that were removed in the meantime are omitted.
    ///
    /// - Parameter isOneShot: take one reading only, instead of two that are `statsPause` apart.
    package static func usage(
        of containers: [UsageText], _ port: any ContainerPort, isOneShot: Bool
    ) async throws -> [[UInt8]] {
        let (meter, ids) = (port.usageMeter(), containers.map(\.id))
        var former: [UsageReading?] = containers.map { _ in nil }
        if !isOneShot, !ids.isEmpty {
            former = await meter.read(ids)
            try await Clock.sleep(for: EngineLimits.statsPause)
        }
        let readings = await meter.read(ids)
        return containers.indices.compactMap { containers[$0].json(readings[$0], after: former[$0]) }
    }
}
