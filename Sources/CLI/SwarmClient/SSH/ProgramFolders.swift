/// Where the programs are on a machine.
package enum ProgramFolders {
    /// The programs' folder on a machine whose /usr/local is read-only. The PATH of a login seldom has it.
    package static let optional = "/opt/bin"
    package static let path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:" + optional
}
