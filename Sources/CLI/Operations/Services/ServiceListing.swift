package import DockerSchema
import Primitives
import StackClient
import SwarmClient

/// The table of `service ls` and `stack services`.
package enum ServiceListing {
    package static func row(_ service: Docker.Service, _ style: RowStyle) -> [String: String] {
        let image = service.Spec.TaskTemplate?.ContainerSpec?.Image ?? ""
        let ports = service.Endpoint.Ports ?? []
        return [
            "ID": service.ID.shortID(style.hasWholeIDs), "Name": service.Spec.Name ?? "",
            "Mode": mode(of: service), "Replicas": replicas(of: service),
            "Image": style.isWhole ? image : ImageText.withoutDigest(image),
            "Ports": PortText.text(ports.filter { $0.PublishMode != "host" }, style),
        ]
    }
}

extension ServiceListing {
    /// Mode and replicas use the wording of Docker's client.
    private static func mode(of service: Docker.Service) -> String {
        switch service.Spec.Mode?.chosen.first {
        case "Global": "global"
        case "ReplicatedJob": "replicated job"
        case "GlobalJob": "global job"
        default: "replicated"
        }
    }

    private static func replicas(of service: Docker.Service) -> String {
        let status = service.ServiceStatus
        let (wanted, complete) = (status?.DesiredTasks ?? 0, status?.CompletedTasks ?? 0)
        let text = "\(status?.RunningTasks ?? 0)/\(wanted)"
        if let job = service.Spec.Mode?.ReplicatedJob {
            return text + " (\(complete)/\(job.TotalCompletions ?? 0) completed)"
        }
        if service.Spec.Mode?.GlobalJob != nil { return text + " (\(complete)/\(wanted + complete) completed)" }
        var notes: [String] = []
        if service.isAsleep || service.isStopped { notes.append(service.isStopped ? "stopped" : "asleep") }
        if service.isTestingCanary { notes.append("canary") }
        // The completed count includes earlier tasks, so cap it.
        let completed = min(complete, wanted - min(wanted, status?.RunningTasks ?? 0))
        if service.isDoneOnce, completed > 0 { notes.append("\(completed) completed") }
        if let limit = service.Spec.TaskTemplate?.Placement?.MaxReplicas, limit > 0 {
            notes.append("max \(limit) per node")
        }
        if let scaling = service.AutoscaleStatus {
            notes.append("autoscaled \(scaling.MinReplicas)-\(scaling.MaxReplicas)")
        }
        return notes.isEmpty ? text : text + " (\(notes.joined(separator: ", ")))"
    }
}
