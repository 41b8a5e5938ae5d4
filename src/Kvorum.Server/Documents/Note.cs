namespace Kvorum.Server.Documents;

/// <summary>
/// Something that an operator may want to change, although nothing is wrong. Unlike a <see cref="Finding"/>, it affects
/// no exit code, metric or alert.
/// </summary>
/// <param name="Code">A stable identifier for programs, such as "history-unbounded".</param>
/// <param name="Nodes">The names of the nodes that it concerns.</param>
internal sealed record Note(string Code, string What, string ToDo, IReadOnlyList<string> Nodes)
{
    public override string ToString() => $"Note for {string.Join(", ", Nodes)}: {What} {ToDo}";
}
