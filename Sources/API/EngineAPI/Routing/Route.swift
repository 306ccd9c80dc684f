import ClusterAPI
import ClusterModel
import ContainerAPI
import EngineCore
import EnginePorts
import FileAPI
import HTTPTypes
import ImageAPI
import MonitorAPI
import NodeAPI
import Primitives
import UserAPI

/// A request's operation, with the names from its path.
enum Route: Sendable {
    case brief(BriefRoute)
    /// Handled by ``BriefRequests``, provided that the connection has no other request in flight.
    case stream(StreamRoute)
    case subject(any ServedRoute)

    /// Keyed by the first path segment.
    private static let subjects: [String: [any ServedRoute.Type]] = [
        "audit": [AuditRoute.self],
        "auth": [ImageRoute.self],
        "build": [BuildRoute.self],
        "commit": [ContainerFileRoute.self],
        "configs": [
            ObjectRoute<ClusterModel.Config>.self, RemovalRoute<ClusterModel.Config>.self,
            UpdateRoute<ClusterModel.Config>.self,
        ],
        "containers": [ContainerRoute.self, ContainerFileRoute.self],
        "distribution": [ImageRoute.self],
        "events": [MonitorRoute.self],
        "exec": [ExecRoute.self],
        "images": [ImageRoute.self],
        "info": [SystemRoute.self],
        "metrics": [MetricsRoute.self],
        "networks": [
            ObjectRoute<ClusterModel.Network>.self, RemovalRoute<ClusterModel.Network>.self, NetworkRoute.self,
        ],
        "nodes": [
            ObjectRoute<ClusterModel.Node>.self, RemovalRoute<ClusterModel.Node>.self,
            UpdateRoute<ClusterModel.Node>.self, NodeObjectRoute.self, NodeFileRoute.self,
        ],
        "oidc": [ProviderRoute.self],
        "plugins": [SystemRoute.self],
        "receivers": [ReceiverRoute.self],
        "registries": [RegistryRoute.self],
        "secrets": [ObjectRoute<Secret>.self, RemovalRoute<Secret>.self, UpdateRoute<Secret>.self],
        "services": [
            ObjectRoute<Service>.self, RemovalRoute<Service>.self, UpdateRoute<Service>.self, ServiceRoute.self,
            MonitorRoute.self,
        ],
        "sources": [SourceRoute.self],
        "stacks": [
            StackRoute.self, SourceRoute.self, StackKeyRoute.self, StackPolicyRoute.self, DeploymentRoute.self,
            MaintenanceRoute.self, StackRestoreRoute.self, StackVariableRoute.self, ImageUpdateRoute.self,
            KeptFileRoute.self, StackStopRoute.self,
        ],
        "swarm": [
            SwarmRoute.self, ClusterVolumeRoute.self, RebootRoute.self, BackupRoute.self, FrontDoorRoute.self,
            ProblemRoute.self, ImageUpdateRoute.self, MonitorRoute.self, ClusterFileRoute.self,
        ],
        "system": [SystemRoute.self, MachineEndRoute.self],
        "tasks": [TaskRoute.self],
        "users": [UserRoute.self],
        "v2": [RegistryCallRoute.self],
        "version": [SystemRoute.self],
        "volumes": [ObjectRoute<VolumeRecord>.self, RemovalRoute<VolumeRecord>.self, VolumeRoute.self],
        "whoami": [CallerRoute.self],
    ]

    /// - Parameter path: decoded segments, without the version.
    /// - Throws: ``Failure`` with code `notFound` for an unknown path.
    init(method: HTTPRequest.Method, path: [String]) throws(Failure) {
        if let brief = BriefRoute(method, path) {
            self = .brief(brief)
            return
        }
        if let stream = StreamRoute(method, path) {
            self = .stream(stream)
            return
        }
        // `GET /nodes/{id}/stats` and the like, an extension of Docker's API that is not in `subjects`.
        if let route = OwnNodeRoute(method, path) {
            self = .subject(route)
            return
        }
        for subject in path.first.flatMap({ Route.subjects[$0] }) ?? [] {
            if let found = subject.init(method, path) {
                self = .subject(found)
                return
            }
        }
        throw Route.refusal(method, path)
    }

    /// The error for a request without a route. Below `/containers` and similar paths it is `unimplemented`, because
    /// `docker run` takes a 404 for a missing image and starts to pull.
    private static func refusal(_ method: HTTPRequest.Method, _ path: [String]) -> Failure {
        switch path.first {
        case "images" where path == ["images", "search"]:
            Failure(.unimplemented, "searching registries is not supported: pull an image by its name")
        case "images" where method == .get && path.count > 2 && path.last == "attestations":
            Failure(.unimplemented, "attestations are not stored with images: read them from the image's registry")
        case "containers", "exec", "system", "commit", "plugins":
            Failure(
                .unimplemented,
                "\(method.rawValue) /\(path.joined(separator: "/")) is not supported by this engine")
        case "volumes" where path.count == 3 && (method == .get || method == .delete):
            Failure(
                .notFound,
                "no such volume: \(path[1])/\(path[2]): this command takes only the names of this node's volumes. Run "
                    + "\(method == .get ? Remedy.inspectVolume(path[2]) : Remedy.removeVolume(path[2])) on the node \(path[1])"
            )
        default: Failure.unknownRoute
        }
    }
}
