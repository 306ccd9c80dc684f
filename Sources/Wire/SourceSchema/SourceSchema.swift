/// The JSON of the routes for the repositories and keys of stacks. Docker has none of them.
public enum SourceJSON {}
