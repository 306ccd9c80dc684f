import ClusterModel
import Primitives
import Testing

private let none = "not a mode of services; use Replicated, Global, ReplicatedJob or GlobalJob"

@Suite struct ServiceModeTests {
    @Test(arguments: [
        (#"{"replicas":4}"#, "Mode.replicas: \(none)"),
        (#"{"Globall":{}}"#, "Mode.Globall: \(none)"),
        (#"{"replicated":{},"global":{}}"#, "Mode: Replicated and Global are set; give one of them"),
        (#"{"Global":{},"ReplicatedJob":{}}"#, "Mode: Global and ReplicatedJob are set; give one of them"),
        (#"{"replicated":{"replicas":-4}}"#, "Mode.replicated.replicas: the number is out of range"),
    ])
    func anInvalidModeIsRejected(mode: String, message: String) {
        let failure = #expect(throws: Failure.self) {
            try Samples.read(#"{"TaskTemplate":{"ContainerSpec":{"Image":"a"}},"Mode":\#(mode)}"#)
        }
        #expect(failure?.message == message)
        #expect(failure?.code == .invalidArgument)
    }

    /// Go clients send `{}` if their caller chose no mode.
    @Test(arguments: ["{}", "null", #"{"Global":null}"#, #"{"replicated":{}}"#])
    func withoutAModeThereIsOneReplica(mode: String) throws {
        let json = #"{"TaskTemplate":{"ContainerSpec":{"Image":"a"}},"Mode":\#(mode)}"#
        #expect(try Samples.read(json).spec.mode == .replicated(1))
    }
}
