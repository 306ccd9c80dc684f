import Glibc

/// The only way in which swarmctl ends, apart from a signal's default action.
package enum ProcessEnd {
    /// exit(3) would destroy static C++ objects that other threads, such as those of an open request, still use.
    package static func leave(_ status: Int32) -> Never {
        // A shell whose terminal stays raw echoes nothing.
        LocalTerminal.restore()
        SSHProcess.endLogin()
        fflush(nil)
        _exit(status)
    }
}
