using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Describes a log entry in a few human-readable words, such as "put colour" or "transaction of 3".</summary>
/// <remarks>The server's KeyRedaction parses these texts, and must know every form that names a key.</remarks>
internal static class EntryDescriptions
{
    /// <summary>The maximum length of an entry's description, in characters.</summary>
    public const int CharactersMax = 40;

    /// <summary>The most characters of a key in a description, including the ellipsis.</summary>
    public const int KeyCharactersMax = 24;

    private const string Unknown = "unknown to this version";

    public static string Of(in LogEntry entry, NodeNames names) => entry.Kind switch
    {
        EntryKind.NoOp => "new leader's first entry",
        EntryKind.Membership => OfMembership(entry.Payload, names),
        EntryKind.Command when CommandCodec.TryDecode(entry.Payload, out var command) => OfCommand(command),
        _ => Unknown,
    };

    /// <summary>Formats a key as text. Unprintable bytes are escaped, and a long key is truncated with "…".</summary>
    public static string Key(ReadOnlySpan<byte> key, int charactersMax = KeyCharactersMax)
    {
        var text = new StringBuilder();
        var cut = 0;
        while (key.Length > 0)
        {
            cut = text.Length < charactersMax ? text.Length : cut;
            var isText = Rune.DecodeFromUtf8(key, out var rune, out var bytes) is System.Buffers.OperationStatus.Done;
            if (isText && IsPrintable(rune))
            {
                text.Append(rune);
            }
            else
            {
                foreach (var value in key[..bytes])
                {
                    text.Append(CultureInfo.InvariantCulture, $"\\x{value:x2}");
                }
            }

            key = key[bytes..];
            if (text.Length > charactersMax || (text.Length == charactersMax && key.Length > 0))
            {
                text.Length = cut;
                return text.Append('…').ToString();
            }
        }

        return text.ToString();
    }

    /// <summary>False for characters that are invisible, break the line or change the text direction.</summary>
    private static bool IsPrintable(Rune rune) => Rune.GetUnicodeCategory(rune) is not (
        UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.LineSeparator
        or UnicodeCategory.ParagraphSeparator or UnicodeCategory.OtherNotAssigned or UnicodeCategory.PrivateUse);

    private static string OfCommand(Command? command) => command switch
    {
        // Values are not recorded, because they may be secrets and recordings are shared. The exception is the sample
        // key of the dashboard's guided tours.
        Put put when put.Key.Span.SequenceEqual("tour/colour"u8) => $"put tour/colour={Key(put.Value.Span, 8)}",
        Put put => $"put {Key(put.Key.Span)}",
        Append append => $"append to {Key(append.Key.Span)}",
        DeleteRange delete => OfDelete(delete.Key.Span, delete.RangeEnd.Span),
        Txn { Compares.Count: > 0, Then: [{ Put: { } put }], Else: [] or [{ Range: not null }] } =>
            $"conditional put {Key(put.Key.Span)}",
        Txn { Compares: [], Then: [], Else: [], Session: not null } => "session opened",
        Txn { Compares: [], Then: [{ Append: { } append }] } => OfCommand(append),
        Txn txn => Text($"transaction of {Math.Max(txn.Then.Count, txn.Else.Count)}"),
        Compact compact => Text($"compact history to {compact.Revision}"),
        ExpireSessions => "idle client sessions expired",
        LeaseGrant => "lease granted",
        LeaseRenew => "lease renewed",
        LeaseRevoke => "lease revoked",
        LeaseExpire => "lease ended",
        LeaseCheckpoint => "lease checkpoint",
        SetAlarm { IsRaised: true } => "alarm raised",
        SetAlarm => "alarm cleared",
        SetQuota => "quota changed",
        AuthChange => "users or roles changed",
        TokenChange => "token changed",
        SetMigration => "migration phase",
        ImportRows => "keys imported",
        ImportAuth => "users and roles imported",
        SetClusterVersion set => Text($"cluster version {set.Version}"),
        _ => Unknown,
    };

    private static string OfDelete(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        if (end.IsEmpty)
        {
            return $"delete {Key(key)}";
        }

        var isOpen = end is [0];
        if (isOpen && key is [0])
        {
            return "delete all keys";
        }

        if (isOpen)
        {
            return $"delete from {Key(key)} on";
        }

        return IsPrefixEnd(key, end)
            ? $"delete {Key(key, KeyCharactersMax - 1).TrimEnd('…')}…"
            : $"delete {Key(key, 12)} to {Key(end, 12)}";
    }

    /// <summary>Whether the range contains exactly the keys that have <paramref name="key"/> as their prefix.</summary>
    private static bool IsPrefixEnd(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        var last = key.LastIndexOfAnyExcept((byte)0xff);
        return last >= 0 && end.Length == last + 1 && end[last] == key[last] + 1
            && end[..last].SequenceEqual(key[..last]);
    }

    private static string OfMembership(ReadOnlyMemory<byte> payload, NodeNames names)
    {
        if (!MembershipCodec.TryDecode(payload, out var membership, out _))
        {
            return "membership";
        }

        var voters = membership.Voters;
        var learners = membership.Learners;
        var joint = membership.IsJoint ? " (joint)" : "";
        var words = $"membership: {names.List(voters)}{joint}";
        words += learners.Length > 0 ? $"; learners {names.List(learners)}" : "";
        return words.Length <= CharactersMax
            ? words
            : Text($"membership: {voters.Length} voters, {learners.Length} learners{joint}");
    }

    private static string Text(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);
}
