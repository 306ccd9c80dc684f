import ClusterMessages
import ClusterModel
import Consensus
import NodeExchange
import Primitives
import Testing

/// Encoders and decoders match `Protocols/` in each field's number, type and name.
///
/// Add a new field in both places: in `fields(_:)` of its type, and in the protocol file.
@Suite struct ProtocolFileTests {
    private let file: ProtocolFile

    init() throws { file = try ProtocolFile.all() }

    private struct Checked: Sendable {
        var message: String
        /// Decodes a message and returns it re-encoded.
        var copy: @Sendable ([UInt8]) throws -> [UInt8]

        init<Value: MessageValue>(_ message: String, _ type: Value.Type) {
            self.message = message
            copy = { try type.init(serialized: $0).serialized() }
        }
    }

    private static let all = [
        Checked("ClusterObject", ClusterObject.self), Checked("ObjectKey", ObjectKey.self),
        Checked("Cluster", Cluster.self), Checked("Node", Node.self), Checked("Service", Service.self),
        Checked("Task", ClusterTask.self), Checked("Network", Network.self), Checked("Secret", Secret.self),
        Checked("Config", Config.self), Checked("Revision", Revision.self), Checked("Meta", Meta.self),
        Checked("ClusterSpec", ClusterSpec.self), Checked("Authority", Authority.self),
        Checked("EarlierRoot", EarlierRoot.self), Checked("JoinTokens", JoinTokens.self),
        Checked("ClusterImage", ClusterImage.self), Checked("RegistryLogin", RegistryLogin.self),
        Checked("RegistryAuth", RegistryAuth.self), Checked("Revocation", Revocation.self),
        Checked("NodeSpec", NodeSpec.self), Checked("NodeDescription", NodeDescription.self),
        Checked("NodeStatus", NodeStatus.self), Checked("Cause", Cause.self), Checked("NodeVolume", NodeVolume.self),
        Checked("ManagerStatus", ManagerStatus.self), Checked("ContainerAttachment", ContainerAttachment.self),
        Checked("CertificateInfo", CertificateInfo.self), Checked("ServiceSpec", ServiceSpec.self),
        Checked("ServiceMode", ServiceMode.self), Checked("UpdateConfig", UpdateConfig.self),
        Checked("UpdateStatus", UpdateStatus.self), Checked("Rebalance", Rebalance.self),
        Checked("JobStatus", JobStatus.self), Checked("AutoscaleStatus", AutoscaleStatus.self),
        Checked("VirtualIP", VirtualIP.self), Checked("PortConfig", PortConfig.self),
        Checked("SlotAddress", SlotAddress.self), Checked("SlotName", SlotName.self),
        Checked("TaskSpec", TaskSpec.self), Checked("TaskStatus", TaskStatus.self),
        Checked("ContainerStatus", ContainerStatus.self), Checked("NetworkAttachment", NetworkAttachment.self),
        Checked("NetworkSpec", NetworkSpec.self), Checked("NetworkAllocation", NetworkAllocation.self),
        Checked("IPv4Network", IPv4Network.Stored.self), Checked("ContainerSpec", ContainerSpec.self),
        Checked("HostSettings", HostSettings.self), Checked("SystemCalls", HostSettings.SystemCalls.self),
        Checked("HostDevice", HostDevice.self), Checked("DevicePermission", DevicePermission.self),
        Checked("BlockLimit", BlockLimit.self), Checked("ContainerHook", ContainerHook.self),
        Checked("Ulimit", Ulimit.self), Checked("Healthcheck", Healthcheck.self),
        Checked("Readiness", Readiness.self), Checked("Readiness.HTTP", Readiness.HTTP.self),
        Checked("DNSConfig", DNSConfig.self), Checked("Mount", Mount.self),
        Checked("FileReference", FileReference<SecretID>.self), Checked("LogDriver", LogDriver.self),
        Checked("Resources", Resources.self), Checked("GenericResource", GenericResource.self),
        Checked("ResourceLimits", ResourceLimits.self), Checked("RestartPolicy", RestartPolicy.self),
        Checked("Placement", Placement.self), Checked("Platform", Platform.self),
        Checked("Constraint", Constraint.Stored.self), Checked("NetworkAttachmentSpec", NetworkAttachmentSpec.self),
        Checked("Transaction", Transaction.self), Checked("Change", Change.self),
        Checked("Assignments", AssignmentMessage.self), Checked("AssignmentItem", AssignmentItem.self),
        Checked("AssignmentKey", AssignmentKey.self), Checked("NetworkEndpoint", NetworkEndpoint.self),
        Checked("ServiceEndpoint", ServiceEndpoint.self), Checked("OverlayPeer", OverlayPeer.self),
        Checked("AgentMessage", AgentMessage.self), Checked("Registration", Registration.self),
        Checked("AssignmentsAnswer", AssignmentsAnswer.self),
        Checked("AgentHeartbeat", AgentHeartbeat.self), Checked("TaskUsage", TaskUsage.self),
        Checked("NodeCondition", NodeCondition.self),
        Checked("TaskReport", TaskReport.self), Checked("ManagerMessage", ManagerMessage.self),
        Checked("SessionEnd", SessionEnd.self), Checked("AdmissionRequest", AdmissionRequest.self),
        Checked("AddressTest", AddressTest.self), Checked("ManagerMove", ManagerMove.self),
        Checked("RenewalRequest", RenewalRequest.self), Checked("AdmissionAnswer", AdmissionAnswer.self),
        Checked("Admission", Admission.self), Checked("LeaveRequest", LeaveRequest.self),
        Checked("LeaveAnswer", LeaveAnswer.self), Checked("ImageLocation", ImageLocation.self),
        Checked("ImageLocation.Holder", ImageLocation.Holder.self), Checked("ActiveManagers", ActiveManagers.self),
        Checked("WriterLease", WriterLease.self), Checked("LeaseRequest", LeaseRequest.self),
        Checked("LeaseOrder", LeaseOrder.self),
        Checked("BlobRequest", BlobRequest.self), Checked("LogsRequest", LogsRequest.self),
        Checked("KeptLogSelection", KeptLogSelection.self), Checked("HistoryEntry", HistoryEntry.self),
        Checked("LogFrames", LogFrames.self), Checked("LogFrame", LogFrame.self), Checked("Refusal", Failure.self),
        Checked("LinkHello", LinkHello.self), Checked("RaftMessage", Consensus.Message.Stored.self),
        Checked("RaftEntry", LogEntry.self), Checked("RaftMembership", Membership.self),
        Checked("RaftSnapshotMetadata", SnapshotMetadata.self), Checked("SnapshotHeader", SnapshotHeader.self),
        Checked("VolumeTransfer", VolumeTransfer.self), Checked("VolumeTransfer.Slot", VolumeTransfer.Slot.self),
        Checked("BackupRepository", BackupRepository.self), Checked("VolumeCopy", VolumeCopy.self),
        Checked("BackupStatus", BackupStatus.self), Checked("VolumeOrder", VolumeOrder.self),
        Checked("TransferOrder", TransferOrder.self), Checked("BackupOrder", BackupOrder.self),
        Checked("NodeBackups", NodeBackups.self), Checked("KitBackup", NodeBackups.Entry.self),
        Checked("BackupEstimate", BackupEstimate.self),
        Checked("KitScope", KitScope.self), Checked("BindSurvey", BindSurvey.self),
        Checked("BoundSource", BoundSource.self), Checked("SurveyedContainer", SurveyedContainer.self),
        Checked("BoundTree", BoundTree.self), Checked("BoundTree.Entry", BoundTree.Entry.self),
        Checked("LostMachine", LostMachine.self), Checked("LostData", LostData.self),
        Checked("CopyMessage", CopyMessage.self), Checked("CopyStart", CopyStart.self),
        Checked("CopyStart.Volume", CopyStart.Volume.self), Checked("CopyAnswer", CopyAnswer.self),
        Checked("RecoveryKit", RecoveryKit.self), Checked("KitManifest", KitManifest.self),
        Checked("AwaitedData", AwaitedData.self), Checked("AwaitedData.Volume", AwaitedData.Volume.self),
        Checked("RefreshMark", RefreshMark.self),
        Checked("VolumeUsage", VolumeReading.self), Checked("RestoreOrder", RestoreOrder.self),
        Checked("BackupProgress", BackupProgress.self), Checked("RepositoryCheck", RepositoryCheck.self),
        Checked("FrontDoor", FrontDoor.self), Checked("ACMESettings", ACMESettings.self),
        Checked("ServedDashboard", ServedDashboard.self),
        Checked("HostCertificate", HostCertificate.self), Checked("HTTPOrder", HTTPOrder.self),
        Checked("DoorOrder", DoorOrder.self), Checked("SiteOrder", SiteOrder.self),
        Checked("CertificateOrder", CertificateOrder.self), Checked("DoorStatus", DoorStatus.self),
        Checked("DoorTraffic", DoorTraffic.self), Checked("ServiceTraffic", ServiceTraffic.self),
        Checked("RequestCounts", RequestCounts.self), Checked("ViewDigest", ViewDigest.self),
        Checked("UserKey", UserKey.self), Checked("OneTimeSecret", OneTimeSecret.self),
        Checked("UserAuthority", UserAuthority.self), Checked("PersonalLogin", PersonalLogin.self),
        Checked("LoginSession", LoginSession.self),
        Checked("IdentityProvider", IdentityProvider.self), Checked("BlockedPerson", BlockedPerson.self),
        Checked("IdentityProvider.Group", IdentityProvider.Group.self),
        Checked("ProviderAccount", ProviderAccount.self),
        Checked("Notifications", Notifications.self), Checked("Incident", Incident.self),
        Checked("NotificationReceiver", NotificationReceiver.self),
        Checked("User", User.self), Checked("StackRecord", StackRecord.self), Checked("Author", Author.self),
        Checked("StackPolicyEntry", StackPolicy.Entry.self),
        Checked("StackPolicy", StackPolicy.self), Checked("StackSource", StackSource.self),
        Checked("FollowedRepository", FollowedRepository.self), Checked("SourceFault", SourceFault.self),
        Checked("SourceDeployment", SourceDeployment.self), Checked("DeployedInputs", DeployedInputs.self),
        Checked("AuditRecord", AuditRecord.self),
        Checked("ImageUpdates", ImageUpdates.self), Checked("TrackedImage", TrackedImage.self),
        Checked("ImageUpdateRun", ImageUpdateRun.self), Checked("ImageProbation", ImageProbation.self),
        Checked("Deployment", StoredDeployment.self), Checked("DeploymentStep", StoredDeployment.Step.self),
        Checked("ServiceProcedure", ServiceProcedure.self), Checked("ServiceHook", ServiceProcedure.Hook.self),
        Checked("ServiceDependency", ServiceProcedure.Dependency.self),
        Checked("DeploymentPlan", DeploymentPlan.self), Checked("DeploymentEvent", DeploymentEvent.self),
        Checked("PlannedService", PlannedService.self), Checked("PlannedHook", PlannedService.Hook.self),
        Checked("PlannedDependency", PlannedService.Dependency.self),
        Checked("WrittenFiles", WrittenFiles.self), Checked("WrittenFiles.File", WrittenFiles.File.self),
        Checked("FilesReference", FilesReference.self),
        Checked("DeploymentChange", StoredDeployment.ServiceChange.self),
        Checked("StoredVolume", StoredVolume.self), Checked("StoredVolume.Policy", StoredVolume.Policy.self),
        Checked("DataLoss", DataLoss.self), Checked("BoundFolder", BoundFolder.self),
        Checked("PathInquiry", PathInquiry.self), Checked("PathState", PathState.self),
        Checked("FolderInventory", FolderInventory.self),
        Checked("KnownAddresses", KnownAddresses.self),
    ]

    @Test func messagesBuiltFromTheProtocolFilesRoundTrip() throws {
        for checked in ProtocolFileTests.all {
            // These rounds cover every case of every `oneof`.
            for kind in 0..<15 {
                let bytes = try bytes(of: checked.message, kind: kind)
                #expect(try checked.copy(bytes) == bytes, "\(checked.message), kind \(kind)")
            }
        }
    }

    @Test func errorsNameTheFieldAsTheFilesDo() throws {
        for checked in ProtocolFileTests.all {
            for field in try #require(file.messages[checked.message]) {
                var coder = MessageCoder(writingAfter: try bytes(of: checked.message, kind: 0, before: field.number))
                let type = file.resolved(field.type, in: checked.message)
                // Write a value of the wrong type for the field.
                if file.messages[type] != nil || ["string", "bytes", "fixed32"].contains(field.type) {
                    coder.write(field.number, 1 as UInt64)
                } else {
                    coder.write(field.number, IPv4Address(1, 2, 3, 4))
                }
                let damaged = coder.finish()
                let error = #expect(throws: MessageError.self, "\(checked.message).\(field.name)") {
                    try checked.copy(damaged)
                }
                let found = error?.description ?? ""
                #expect(found.hasPrefix(field.name), "\(checked.message).\(field.name): \(found)")
            }
        }
    }

    /// The files describe no unused messages.
    @Test func everyMessageOfTheFilesIsUsed() {
        var used = Set(ProtocolFileTests.all.map(\.message))
        var new = used
        while !new.isEmpty {
            let types = new.flatMap { message in
                (file.messages[message] ?? []).map { file.resolved($0.type, in: message) }
            }
            new = Set(types).subtracting(used)
            used.formUnion(new)
        }
        // Single-value requests, and the messages on links between managers (see `LinkContentsTests`).
        let others: Set<String> = [
            "FindNetworkRequest", "FindNetworkAnswer", "AttachRequest", "AttachAnswer", "FindImageRequest",
            "ActiveManagersRequest", "BlobPiece", "RaftSnapshotPiece", "RaftStreamEnd", "SnapshotRecord",
            "SnapshotObjects", "SnapshotTrailer", "LinkFrame", "LinkWelcome", "RaftMessages", "Proposals", "Proposal",
            "Outcomes", "Outcome", "NamedVolumesRequest", "NamedVolumesAnswer", "SurveyRequest", "SurveyAnswer",
            "OutdatedDoorsRequest", "OutdatedDoorsAnswer", "LeaseAnswer", "RenewLeasesRequest", "RenewedLeases",
            "ManifestDigest", "NeededImagesRequest", "NeededImagesAnswer", "BackupEstimates", "BoundTreePiece",
            "AttendRequest", "ReachRequest", "CallTicket", "AddressTestAnswer", "ManagerMoveAnswer",
            "StoppedUsersRequest", "StoppedUsersAnswer",
        ]
        #expect(Set(file.messages.keys).subtracting(used) == others)
    }

    @Test func enumsHaveTheNumbersOfTheFiles() throws {
        func check<E: CaseIterable & RawRepresentable>(_ name: String, _: E.Type) throws
        where E.RawValue: BinaryInteger {
            let prefix = ProtocolFileTests.constant(name.split(separator: ".").last.map(String.init) ?? name)
            let numbers = E.allCases.map { (prefix + "_" + ProtocolFileTests.constant("\($0)"), Int($0.rawValue)) }
            #expect(try #require(file.enums[name]) == Dictionary(uniqueKeysWithValues: numbers))
        }
        try check("BindPropagation", BindPropagation.self)
        try check("BoundFolder.Use", BoundFolder.Use.self)
        try check("BoundSource.Kind", BoundSource.Kind.self)
        try check("PathState.Content", PathState.Content.self)
        try check("BindRecursion", BindRecursion.self)
        try check("RestartCondition", RestartCondition.self)
        try check("WriterLease.Phase", WriterLease.Phase.self)
        try check("UnguardedPorts.Tool", UnguardedPorts.Tool.self)
        try check("StackRestore.Phase", StackRestore.Phase.self)
        try check("TrackedImage.Verdict", TrackedImage.Verdict.self)
        try check("RestoreAction", RestoreAction.self)
        try check("NodeRole", NodeRole.self)
        try check("NodeAvailability", NodeAvailability.self)
        try check("NodeState", NodeState.self)
        try check("UpdateOrder", UpdateOrder.self)
        try check("UpdateFailureAction", UpdateFailureAction.self)
        try check("UpdateState", UpdateState.self)
        try check("RebalanceState", Rebalance.State.self)
        try check("NotificationFormat", NotificationFormat.self)
        try check("EndpointMode", EndpointMode.self)
        try check("PortProtocol", PortProtocol.self)
        try check("PublishMode", PublishMode.self)
        try check("TaskState", TaskState.self)
        try check("HealthState", HealthState.self)
        try check("InterProcess", HostSettings.InterProcess.self)
        try check("DevicePermission.Kind", DevicePermission.Kind.self)
        try check("BlockLimit.Kind", BlockLimit.Kind.self)
        try check("VolumeTransfer.Phase", VolumeTransfer.Phase.self)
        try check("VolumeCopy.Stage", VolumeCopy.Stage.self)
        try check("ServiceDependency.Condition", ServiceProcedure.Dependency.Condition.self)
        try check("PlannedService.Action", PlannedService.Action.self)
        try check("DeploymentEvent.Kind", DeploymentEvent.Kind.self)
        try check("Deployment.Phase", StoredDeployment.Phase.self)
        try check("Deployment.Turn", StoredDeployment.Turn.self)
        try check("Deployment.Client", StoredDeployment.Client.self)
        try check("DeploymentStep.Kind", StoredDeployment.Step.Kind.self)
        try check("DeploymentStep.State", StoredDeployment.Step.State.self)
    }

    /// Converts a name to the style of protocol files: `startFirst` becomes `START_FIRST`.
    private static func constant(_ name: String) -> String {
        var text = ""
        for (index, letter) in name.enumerated() {
            if letter.isUppercase, index > 0 { text += "_" }
            text += letter.uppercased()
        }
        return text
    }

    // MARK: Messages as the files describe them

    /// Encodes a message with a valid value in each field, and one case of each `oneof`.
    private func bytes(of message: String, kind: Int, before limit: Int = .max) throws -> [UInt8] {
        let fields = try #require(file.messages[message], "\(message) is in no protocol file")
        var coder = MessageCoder()
        for field in fields where field.number < limit && !isLeftOut(field, of: message, kind, among: fields) {
            let type = file.resolved(field.type, in: message)
            if file.messages[type] != nil {
                coder.write(field.number, try bytes(of: type, kind: kind))
            } else if field.label == .repeated, field.isPacked, !["string", "bytes"].contains(field.type) {
                coder.write(field.number, [UInt8(field.number), UInt8(field.number + 50)])
            } else {
                for _ in 0..<(field.label == .repeated ? 2 : 1) { write(field, of: message, type, to: &coder) }
            }
        }
        return coder.finish()
    }

    private func write(_ field: ProtocolFile.Field, of message: String, _ type: String, to coder: inout MessageCoder) {
        let name = "\(message).\(field.name)"
        switch field.type {
        case "string": coder.write(field.number, name == "Refusal.code" ? "conflict" : "text of \(field.name)")
        case "bytes":
            let count = ["Cluster.unlock_key", "RecoveryKit.key"].contains(name) ? UnlockKey.byteCount : 16
            coder.write(field.number, [UInt8](repeating: UInt8(field.number), count: count))
        case "bool": coder.write(field.number, true)
        case "sint64": coder.write(field.number, ZigZag(-5 as Int64))
        case "fixed64", "sfixed64", "double": coder.write(field.number, Fixed64(0x4010_0000_0000_0000))
        case "fixed32": coder.write(field.number, IPv4Address(10, 0, 0, 7))
        case "uint32", "uint64", "int32", "int64":
            coder.write(field.number, name == "IPv4Network.prefix_length" ? 32 : 7 as UInt64)
        default: coder.write(field.number, UInt64(file.enums[type]?.values.max() ?? 0))
        }
    }

    /// Fields that are ignored when certain other fields of their message are set.
    private static let exclusive: Set<String> = [
        "GenericResource.count", "ContainerAttachment.refusal", "Constraint.value", "Constraint.values",
        "Task.shared_spec", "Transaction.task_specs", "DeviceRequest.count", "DeviceRequest.is_by_variable",
    ]

    private func isLeftOut(
        _ field: ProtocolFile.Field, of message: String, _ kind: Int, among fields: [ProtocolFile.Field]
    ) -> Bool {
        if ProtocolFileTests.exclusive.contains("\(message).\(field.name)") { return true }
        guard let choice = field.choice else { return false }
        let kinds = fields.filter { $0.choice == choice }
        return field.number != kinds[kind % kinds.count].number
    }
}
