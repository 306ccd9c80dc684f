import ImageStore
import LinuxSystem

extension LayerEntry {
    /// Translates the ids of the owner, of ACLs and of file capabilities between a user namespace and its node.
    mutating func translateIDs(_ translate: (UInt32) -> UInt32) {
        (owner, group) = (translate(owner), translate(group))
        for index in xattrs.indices {
            let name = String(decoding: xattrs[index].name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
            var value = xattrs[index].value
            // Revision 3 of struct vfs_cap_data appends the id of root to the 20 bytes of revision 2.
            let isCapability = name == PortableAttributes.capabilities && [20, 24].contains(value.count)
            var offsets: [Int] = []
            if isCapability {
                if value.count == 20 { value += [0, 0, 0, 0] }
                offsets = [20]
            } else if name.hasPrefix("system.posix_acl_") {
                // After the version, each entry has a tag, permissions and an id. ACL_USER is 2, ACL_GROUP 8.
                offsets = stride(from: 8, through: value.count - 4, by: 8).filter { [2, 8].contains(value[$0 - 4]) }
            }
            for offset in offsets {
                let id = translate(value[offset..<offset + 4].reversed().reduce(UInt32(0)) { $0 << 8 | UInt32($1) })
                for byte in 0..<4 { value[offset + byte] = UInt8(truncatingIfNeeded: id >> UInt32(8 * byte)) }
                if isCapability { value[3] = id == 0 ? 2 : 3 }
                if isCapability, id == 0 { value.removeLast(4) }
            }
            xattrs[index].value = value
        }
    }
}
