import Dockerfile
import Testing

@testable import ImageAPI

@Suite struct ClassicBuildOutputTests {
    private static func output(_ dockerfile: String, _ events: [BuildEvent]) throws -> String {
        let plan = try BuildPlan(
            try ParsedDockerfile(dockerfile), BuildOptions(),
            platform: BuildPlatform(os: "linux", architecture: "amd64"))
        var output = ClassicBuildOutput(plan)
        return events.map { output.text(of: $0) }.joined() + output.end(isComplete: true)
    }

    @Test func allInstructionsAreNumberedSteps() throws {
        let dockerfile = "ARG V=1\nFROM box:$V\nENV A=b\nRUN make\nLABEL a=b\nCMD [\"x\"]"
        let made = try Self.output(
            dockerfile,
            [
                .warning("One or more build-args [X] were not consumed"),
                .begun(step: 1, title: "[1/2] FROM box:$V"), .ended(step: 1, .cached),
                .begun(step: 2, title: "[2/2] RUN make"), .said(step: 2, text: "made"),
                .ended(step: 2, .done(milliseconds: 5)), .begun(step: 3, title: "exporting to image"),
                .ended(step: 3, .done(milliseconds: 5)),
            ])
        #expect(
            made == """
                [Warning] One or more build-args [X] were not consumed
                Step 1/6 : ARG V=1
                Step 2/6 : FROM box:$V
                Step 3/6 : ENV A=b
                Step 4/6 : RUN make
                made
                Step 5/6 : LABEL a=b
                Step 6/6 : CMD ["x"]
                exporting to image

                """)
        let again = try Self.output(
            dockerfile,
            [
                .begun(step: 1, title: "[1/2] FROM box:$V"), .ended(step: 1, .cached),
                .begun(step: 2, title: "[2/2] RUN make"), .ended(step: 2, .cached),
            ])
        #expect(again.split(separator: "\n").count { $0 == " ---> Using cache" } == 3)
    }

    @Test func stepsAtTheSameTimeAreShownOneAfterTheOther() throws {
        let text = try Self.output(
            "FROM box AS a\nRUN one\nFROM box\nRUN two\nCOPY --from=a /x /",
            [
                .begun(step: 1, title: "[a 2/2] RUN one"), .begun(step: 2, title: "[stage-1 2/3] RUN two"),
                .said(step: 2, text: "from two"), .said(step: 1, text: "from one"),
                .ended(step: 2, .done(milliseconds: 1)), .ended(step: 1, .done(milliseconds: 1)),
                .begun(step: 3, title: "[stage-1 3/3] COPY --from=a /x /"), .ended(step: 3, .failed),
            ])
        #expect(
            text == """
                Step 2/5 : RUN one
                from one
                Step 4/5 : RUN two
                from two
                Step 5/5 : COPY --from=a /x /

                """)
    }

    @Test func bufferedStepOutputIsFlushedAfterAFailure() {
        var output = ClassicBuildOutput(nil, maximumBytes: 10)
        var text = output.text(of: .begun(step: 1, title: "[1/2] RUN one"))
        text += output.text(of: .begun(step: 2, title: "[2/2] RUN two"))
        for line in ["12345", "6789", "too much"] { text += output.text(of: .said(step: 2, text: line)) }
        text += output.end(isComplete: false)
        #expect(
            text == "Step 1/2 : RUN one\nStep 2/2 : RUN two\n12345\n6789\n[Warning] 1 lines of output were skipped\n")
    }
}
