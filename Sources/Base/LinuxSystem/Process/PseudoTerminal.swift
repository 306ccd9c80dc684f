import CLinux
import Glibc

/// Both ends of a new pseudo-terminal (pty(7)).
@frozen
public struct PseudoTerminal: ~Copyable {
    /// Writes to the master are the terminal's input; reads return its output.
    public var master: OwnedDescriptor
    /// The end that programs have as their terminal.
    public var terminal: OwnedDescriptor

    private static let deviceFileSystem: Int64 = 0x1cd1
    private static let resolveBelowWithoutMounts: UInt64 = 0x01 | 0x04 | 0x08

    /// Opens a terminal in a directory, which is verified to be a devpts because the container may have replaced it.
    ///
    /// Neither a symlink nor a mount at `ptmx` is followed, and the peer is obtained from the kernel, not by its name
    /// (CVE-2025-52565).
    public init(in folder: borrowing OwnedDescriptor) throws(Errno) {
        guard clinux_file_system_type(folder.number) == PseudoTerminal.deviceFileSystem else { throw .noDevice }
        let flags = UInt64(UInt32(bitPattern: O_RDWR | O_NOCTTY))
        let number = clinux_openat2(
            folder.number, "ptmx", flags, 0, PseudoTerminal.resolveBelowWithoutMounts)
        let master = OwnedDescriptor(adopting: try checked(number))
        terminal = OwnedDescriptor(adopting: try checked(clinux_terminal_peer(master.number)))
        self.master = master
    }
}

/// Operations on either end of a terminal.
public enum Terminal {
    /// Sets the size, which sends SIGWINCH to the terminal's programs.
    public static func resize(_ terminal: borrowing OwnedDescriptor, columns: UInt16, rows: UInt16) throws(Errno) {
        try checked(clinux_terminal_resize(terminal.number, columns, rows))
    }

    /// Makes the terminal the controlling terminal of this process's session, which it must lead.
    public static func control(by terminal: borrowing OwnedDescriptor) throws(Errno) {
        try checked(clinux_terminal_control(terminal.number))
    }
}
