public import LaunchProtocol
public import LinuxSystem
public import Primitives

extension ContainerEdits {
    /// Completes the device files from those of this node, and adds their cgroup rules. Blocks.
    ///
    /// - Throws: ``Failure`` if the edits name a file that the node lacks, as after a change of the driver.
    public func devicesOnThisNode() throws(Failure) -> (devices: [LaunchDevice], rules: [DeviceRule]) {
        for case .bind(let source, _, _) in mounts.map(\.kind) where !File.exists(source) {
            throw outdated("\(source), which does not exist")
        }
        var devices: [LaunchDevice] = []
        var allowed: [DeviceRule] = rules
        for node in nodes {
            guard let device = node.device(like: try? DeviceNode(File.open(node.hostPath, File.pathOnly))) else {
                throw outdated("\(node.hostPath), which is not a device of this node")
            }
            devices.append(device)
            allowed.append(DeviceRule(device.isBlock ? .block : .character, device.major, device.minor, node.access))
        }
        return (devices, allowed.filter { !$0.access.isEmpty })
    }

    private func outdated(_ text: String) -> Failure {
        Failure(.failedPrecondition, "the CDI file of \(names.joined(separator: ", ")) names \(text)")
    }
}

extension ContainerEdits.Node {
    /// - Parameter host: the node's file at ``hostPath``. Its type and numbers win, because those of /dev/nvidia-uvm
    ///   change between boots, and the CDI file's may be another device's by now.
    fileprivate func device(like host: DeviceNode?) -> LaunchDevice? {
        guard let isBlock = host.map({ $0.kind == .block }) ?? kind.map({ $0 == .block }),
            let number = host?.major ?? major
        else { return nil }
        return LaunchDevice(
            path: path, isBlock: isBlock, major: number, minor: host?.minor ?? minor, mode: mode ?? host?.mode ?? 0o666,
            user: user ?? LaunchDevice.programOwner, group: group ?? LaunchDevice.programOwner)
    }
}
