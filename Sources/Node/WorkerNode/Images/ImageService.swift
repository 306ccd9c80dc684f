import ClusterMessages
import ClusterModel
import ClusterWire
public import GRPCCore
import ImageStore
import Primitives

/// Serves the blobs of this node's images to other nodes, by digest.
struct ImageService: RegistrableRPCService {
    let tasks: ContainerTasks

    func registerMethods<Transport: ServerTransport>(with router: inout RPCRouter<Transport>) {
        router.stream(NodeCalls.readBlob) { request, response, _ in try await read(request, response) }
        router.answer(NodeCalls.resolveImage) { name, caller in
            ValueMessage(
                try await tasks.manifest(
                    ofImage: name.value, for: try caller.member(), isManager: caller.peer?.role == .manager))
        }
    }

    private func read(_ request: BlobRequest, _ response: RPCWriter<ValueMessage<[UInt8]>>) async throws {
        guard let digest = ContentDigest(request.digest) else {
            throw RPCError(code: .invalidArgument, message: "\"\(request.digest)\" is not a digest")
        }
        let blob = try await tasks.images.open(digest, at: request.offset)
        var rest = min(Int(request.count), ImagePeerLimits.readBytes)
        while rest > 0 {
            let bytes = try await blob.next(min(rest, WorkerLimits.blobPieceBytes))
            if bytes.isEmpty { return }
            rest -= bytes.count
            try await response.write(ValueMessage(bytes))
        }
    }
}

extension ContainerTasks {
    /// The image service, which every node offers on its listener.
    public var imageService: any RegistrableRPCService { ImageService(tasks: self) }
}
