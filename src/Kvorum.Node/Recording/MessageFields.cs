using System.Text.Json;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Writes a peer's message as the JSON fields of a recorded event (docs/layouts.md, Recordings).</summary>
internal static class MessageFields
{
    /// <summary>
    /// Whether a busy cluster sends this kind of message constantly, so that only a sample is recorded. Others, such as
    /// votes, are always recorded.
    /// </summary>
    public static bool IsFrequent(Message message) => message
        is AppendEntries or AppendReply { Accepted: true } or Heartbeat or HeartbeatReply or ForwardProposals
        or ForwardReply or ReadIndexRequest or ReadIndexReply or InstallSnapshot or InstallSnapshotReply or MendRequest
        or MendReply;

    public static void Write(Utf8JsonWriter json, Message message, NodeNames names)
    {
        json.WriteString("from"u8, names.Of(message.From));
        json.WriteString("m"u8, message.GetType().Name);
        json.WriteNumber("term"u8, message.Term.Value);
        switch (message)
        {
            case AppendEntries append:
                Entry(json, "previous"u8, append.Previous);
                json.WriteNumber("entries"u8, append.Entries.Length);
                json.WriteNumber("commit"u8, append.Commit.Value);
                break;
            case AppendReply reply:
                json.WriteBoolean("accepted"u8, reply.Accepted);
                json.WriteNumber("match"u8, reply.Match.Value);
                if (!reply.Accepted)
                {
                    Entry(json, "hint"u8, reply.Hint);
                }

                break;
            case Heartbeat heartbeat:
                json.WriteNumber("commit"u8, heartbeat.Commit.Index.Value);
                json.WriteNumber("readRound"u8, heartbeat.ReadRound);
                break;
            case HeartbeatReply reply: json.WriteNumber("readRound"u8, reply.ReadRound); break;
            case RequestVote request:
                json.WriteBoolean("preVote"u8, request.IsPreVote);
                Entry(json, "last"u8, request.LastEntry);
                if (request.IsTransfer)
                {
                    json.WriteBoolean("transfer"u8, true);
                }

                break;
            case VoteReply reply:
                json.WriteBoolean("preVote"u8, reply.IsPreVote);
                json.WriteBoolean("granted"u8, reply.Granted);
                break;
            case InstallSnapshot install:
                Entry(json, "last"u8, install.Snapshot.LastIncluded);
                json.WriteNumber("offset"u8, install.Offset);
                json.WriteNumber("bytes"u8, install.Data.Length);
                json.WriteNumber("length"u8, install.Snapshot.Length);
                break;
            case InstallSnapshotReply reply:
                Entry(json, "last"u8, reply.LastIncluded);
                json.WriteNumber("offset"u8, reply.NextOffset);
                json.WriteBoolean("installed"u8, reply.Installed);
                break;
            default: WriteOther(json, message, names); break;
        }
    }

    private static void WriteOther(Utf8JsonWriter json, Message message, NodeNames names)
    {
        switch (message)
        {
            case ForwardProposals forward: json.WriteNumber("commands"u8, forward.Commands.Length); break;
            case ForwardReply reply:
                json.WriteBoolean("accepted"u8, reply.Accepted);
                json.WriteNumber("commands"u8, reply.Count);
                Entry(json, "first"u8, reply.First);
                break;
            case ReadIndexReply reply:
                json.WriteBoolean("accepted"u8, reply.Accepted);
                json.WriteNumber("index"u8, reply.Index.Value);
                break;
            case MembershipNotice notice:
                json.WriteNumber("index"u8, notice.Index.Value);
                json.WriteString("voters"u8, names.List(notice.Membership.Voters));
                break;
            case ChangeRequest request: json.WriteString("change"u8, request.Change.Kind.ToString()); break;
            case TransferRequest request: json.WriteString("target"u8, names.Of(request.Target)); break;
            case AdminReply reply:
                json.WriteBoolean("accepted"u8, reply.Result is AdminResult.Accepted);
                json.WriteString("reason"u8, reply.Reason);
                break;
            case MendRequest request:
                Entry(json, "before"u8, request.Before);
                json.WriteNumber("first"u8, request.First.Value);
                break;
            case MendReply reply:
                Entry(json, "before"u8, reply.Before);
                json.WriteNumber("entries"u8, reply.Entries.Length);
                break;
            default: break; // ReadIndexRequest and TimeoutNow have no further fields to record.
        }
    }

    private static void Entry(Utf8JsonWriter json, ReadOnlySpan<byte> name, EntryId entry)
    {
        json.WriteStartArray(name);
        json.WriteNumberValue(entry.Index.Value);
        json.WriteNumberValue(entry.Term.Value);
        json.WriteEndArray();
    }
}
