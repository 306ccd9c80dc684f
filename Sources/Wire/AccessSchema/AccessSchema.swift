/// The JSON of the routes for users, the policies of stacks, and the audit log. Docker has none of them.
public enum AccessJSON {}
