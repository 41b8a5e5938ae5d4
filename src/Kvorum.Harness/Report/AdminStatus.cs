using System.Globalization;

namespace Kvorum.Harness.Report;

/// <summary>
/// The fields of <c>GET /admin/status</c> that the experiments use. The response is formatted as a Python dictionary.
/// </summary>
internal sealed record AdminStatus(ulong LogLength, ulong CommitIndex, ulong LastApplied, ulong Term, bool HasQuorum)
{
    /// <exception cref="TrialEndedException">A key is missing.</exception>
    public static AdminStatus Parse(string text) => new(
        Number(text, "log_len"),
        Number(text, "commit_idx"),
        Number(text, "last_applied"),
        Number(text, "raft_term"),
        ValueOf(text, "has_quorum") == "True");

    /// <summary>The indexes as text, such as "log_len 12, commit_idx 12, last_applied 12".</summary>
    public string Indexes => string.Create(
        CultureInfo.InvariantCulture, $"log_len {LogLength}, commit_idx {CommitIndex}, last_applied {LastApplied}");

    /// <summary>
    /// Whether log length, commit index and applied index have each grown by exactly <paramref name="entries"/>.
    /// </summary>
    public bool IsAhead(AdminStatus before, ulong entries) =>
        LogLength == before.LogLength + entries
        && CommitIndex == before.CommitIndex + entries
        && LastApplied == before.LastApplied + entries;

    private static ulong Number(string text, string key) =>
        ulong.TryParse(ValueOf(text, key), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : throw new TrialEndedException($"{key} as a number in /admin/status", text);

    /// <summary>
    /// Extracts a value by reading up to the next comma or brace, which suffices for numbers and Booleans.
    /// </summary>
    private static string ValueOf(string text, string key)
    {
        var name = $"'{key}': ";
        var start = text.IndexOf(name, StringComparison.Ordinal);
        if (start < 0)
        {
            throw new TrialEndedException($"{key} in /admin/status", text);
        }

        start += name.Length;
        var end = text.AsSpan(start).IndexOfAny(',', '}');
        return end < 0 ? text[start..] : text.Substring(start, end);
    }
}
