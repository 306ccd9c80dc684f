import Glibc
import LinuxSystem

extension LayerEntry {
    /// Whether this is a device that the node cannot create. Whiteouts, with the numbers 0:0, need no privilege.
    package var isRefusedDevice: Bool {
        guard OuterNamespace.current != nil, case .device(let type, let major, let minor) = kind else { return false }
        return type != S_IFCHR || major != 0 || minor != 0
    }

    /// Replaces ids that the node does not have with root's. Many images keep the ids of their author's machine.
    package mutating func fitOwnerToNode() {
        guard let outer = OuterNamespace.current else { return }
        if !outer.users.contains(owner) { (owner, mode) = (0, mode & ~mode_t(S_ISUID)) }
        if !outer.groups.contains(group) { (group, mode) = (0, mode & ~mode_t(S_ISGID)) }
    }
}
