using Kvorum.Server.Backup.Snapshots;

namespace Kvorum.Fuzz;

/// <summary>The start of etcd's log: no change of a restore's log may pass for another restore.</summary>
internal sealed class RestoredLogTarget : FuzzTarget
{
    /// <summary>By etcdutl 3.5.30, for the first of two members.</summary>
    private static readonly byte[] Written = Convert.FromBase64String(
        "BAAAAAAAAIQIBBAAAAAAACAAAAAAAAAACAEQv4SY5gQaFgiJ5Mj/9Iy97akBEIqhiYXZ96na6gEOAAAAAAAAgggFEJSVvfUHGgQI"
        + "ABAAAABuAAAAAAAAgggCEKjWr8oGGmQIARABGAEiXAgAEAAYtrWfqKiGg44jIkx7ImlkIjoyNTI5OTEwNTAxNzk1MTU4NzEwLCJw"
        + "ZWVyVVJMcyI6WyJodHRwOi8vMTI3LjAuMC4xOjI5MDEzIl0sIm5hbWUiOiJtMiJ9AABwAAAAAAAAAAgCEOXKqIYNGmYIARABGAIi"
        + "XggAEAAYieTI//SMve2pASJNeyJpZCI6MTIyMzkzNjM2NjE4OTI4MjU2MDksInBlZXJVUkxzIjpbImh0dHA6Ly8xMjcuMC4wLjE6"
        + "MjkwMTEiXSwibmFtZSI6Im0xIn0YAAAAAAAAAAgDEMrT8LIDGg4IARC2tZ+oqIaDjiMYAicAAAAAAACBCAUQifGe+QIaHQgCEAEa"
        + "Fwi2tZ+oqIaDjiMIieTI//SMve2pASgAAA==");

    public override IEnumerable<byte[]> Seeds() => [Written];

    public override string Read(byte[] input) => RestoredLog.Parse(input) switch
    {
        null when !input.AsSpan().SequenceEqual(Written) => "no restore",
        { Node: 0xa9daf4674ff23209, Members: [{ Name: "m2" }, { Name: "m1" }] } => "a restore",
        _ => throw new InvalidOperationException("The log was misread."),
    };
}
