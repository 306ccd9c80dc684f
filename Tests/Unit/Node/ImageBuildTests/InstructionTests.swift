import ImageStore
import Primitives
import Testing

@testable import ImageBuild

/// The `--change` instructions of `docker commit` and `docker import`.
@Suite struct InstructionTests {
    private func changed(_ lines: String...) throws(Failure) -> ImageConfig {
        var config = ImageConfig()
        config.environment = ["PATH=/bin", "A=1"]
        config.command = ["old"]
        try config.apply(instructions: lines)
        return config
    }

    @Test func variablesExpandFromTheContainersEnvironment() throws {
        let config = try changed(
            "ENV PATH=/x:$PATH B=\"$A 2\"", "WORKDIR /srv/$A", "LABEL a=$B", "EXPOSE 80-81", "ONBUILD RUN make")
        #expect(config.environment == ["PATH=/x:/bin", "A=1", "B=1 2"])
        #expect(config.workingDirectory == "/srv/1" && config.labels == ["a": "1 2"])
        #expect(config.exposedPorts == ["80/tcp", "81/tcp"] && config.triggers == ["RUN make"])
        #expect(config.command == ["old"])
    }

    @Test func anEntrypointResetsTheInheritedCommand() throws {
        #expect(try changed("ENTRYPOINT [\"run\"]").command == [])
        #expect(try changed("CMD new", "ENTRYPOINT [\"run\"]").command == ["/bin/sh", "-c", "new"])
    }

    @Test func supportedInstructionsAreApplied() throws {
        let config = try changed(
            "entrypoint /app x", "CMD [\"serve\", \"-p\"]", "ENV A=1 B=\"two words\" C='3'", "ENV D four five",
            "EXPOSE 80 53/udp", "USER nobody", "WORKDIR /srv", "VOLUME [\"/data\"]", "VOLUME /logs", "LABEL a.b=c",
            "STOPSIGNAL SIGQUIT", "HEALTHCHECK --interval=1m30s --retries=2 --start-period=200ms CMD test -e /ok")
        #expect(config.command == ["serve", "-p"] && config.entrypoint == ["/bin/sh", "-c", "/app x"])
        #expect(config.environment == ["PATH=/bin", "A=1", "B=two words", "C=3", "D=four five"])
        #expect(config.exposedPorts == ["53/udp", "80/tcp"] && config.volumes == ["/data", "/logs"])
        #expect(config.labels == ["a.b": "c"])
        #expect((config.user, config.workingDirectory, config.stopSignal) == ("nobody", "/srv", "SIGQUIT"))
        #expect(config.healthcheck?.test == ["CMD-SHELL", "test -e /ok"] && config.healthcheck?.retries == 2)
        #expect(config.healthcheck?.interval == .seconds(90))
        #expect(config.healthcheck?.startPeriod == .milliseconds(200))
    }

    @Test(arguments: [
        "RUN x", "FROM b", "COPY a b", "SHELL [\"a\"]", "CPY a b", "EXPOSE x", "STOPSIGNAL SIGNO", "ENV A", "LABEL =x",
        "HEALTHCHECK test -e /ok", "HEALTHCHECK --interval=soon CMD x", "HEALTHCHECK --retries=-1 CMD x",
    ])
    func anInvalidChangeIsRejectedAndQuoted(line: String) {
        let failure = #expect(throws: Failure.self) { try changed("USER 5", line) }
        #expect(failure?.code == .invalidArgument && failure?.message.hasPrefix("change \"\(line)\": ") == true)
    }
}
