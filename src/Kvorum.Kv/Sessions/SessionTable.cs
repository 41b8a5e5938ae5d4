using System.Runtime.InteropServices;
using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// Maps a client id and sequence number to the recorded response, so that a retried command takes effect only once
/// (thesis §6.3).
/// </summary>
/// <remarks>
/// <para>
/// A session keeps the responses for a window of <see cref="KvOptions.AnswersPerSessionMax"/> sequence numbers, which
/// ends at its highest one. Within the window, commands may arrive in any order and with gaps. Older responses are
/// discarded.
/// </para>
/// <para>
/// Every idempotency key creates a session, so sessions must be small: 64 bytes each, 56 per response, and about 40 for
/// the dictionary entry. Sessions and responses are stored in two arrays and linked by slot number. Each user's
/// sessions form an LRU list. The dictionary is never enumerated, so no result depends on hash order.
/// </para>
/// </remarks>
internal sealed class SessionTable
{
    internal const int None = -1;

    /// <summary>
    /// The fixed number of bytes that each cached response counts towards <see cref="KvOptions.RecordedBytesMax"/>. The
    /// response's variable-length data is counted in addition.
    /// </summary>
    internal const int ResponseBytes = 64;

    private const int BytesPerSession = 104;

    private readonly KvOptions _options;
    private readonly HolderTable _holders;
    private readonly Dictionary<UInt128, int> _slots = [];
    private SlotArray<Session> _sessions = new();
    private SlotArray<RecordedResponse> _responses = new();
    private ulong _lastLoaded;
    private long _recordedBytes;

    public SessionTable(KvOptions options, HolderTable holders)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(options.SessionsMax, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(options.AnswersPerSessionMax, 1);
        ArgumentOutOfRangeException.ThrowIfLessThan(
            options.RecordedBytesMax,
            (long)options.AnswersPerSessionMax * (ResponseBytes + KvLimits.RecordedDetailBytesMax));
        _options = options;
        _holders = holders;
    }

    public int Count => _slots.Count;

    /// <summary>
    /// Tracks changes that must be written to the engine; null if the engine does not persist records.
    /// </summary>
    public ChangedRecords? Changed { get; set; }

    /// <summary>The approximate memory of the sessions and their responses. Thread-safe.</summary>
    public long Bytes => Volatile.Read(ref _recordedBytes) + ((long)Count * BytesPerSession);

    /// <summary>
    /// Looks up a command's session and sequence number. Returns <c>Run</c> if the command must be executed, or
    /// <c>Decided</c> with the cached response or an error in <paramref name="result"/>. Also marks the session, if it
    /// exists, as recently used.
    /// </summary>
    public SessionLookup Find(
        SessionStamp stamp, ulong fingerprint, LogIndex index, ref StateHash hash, out CommandResult result)
    {
        result = default;
        if (!_slots.TryGetValue(stamp.Client, out var slot))
        {
            if (stamp.Sequence == 1)
            {
                return SessionLookup.Run;
            }

            result = new CommandResult(CommandStatus.UnknownSession, 0);
            return SessionLookup.Decided;
        }

        Use(slot, index.Value);
        hash.Add((ulong)stamp.Client, (ulong)(stamp.Client >> 64));
        ref var session = ref _sessions[slot];
        if (stamp.Sequence > session.Highest)
        {
            return SessionLookup.Run;
        }

        if (session.Highest - stamp.Sequence >= (ulong)_options.AnswersPerSessionMax)
        {
            result = new CommandResult(CommandStatus.SequenceTooOld, 0);
            return SessionLookup.Decided;
        }

        for (var i = session.FirstResponse; i != None; i = _responses[i].Next)
        {
            ref var response = ref _responses[i];
            if (response.Sequence == stamp.Sequence)
            {
                result = response.Fingerprint == fingerprint
                    ? response.ToResult()
                    : new CommandResult(CommandStatus.SequenceReused, 0);
                return SessionLookup.Decided;
            }
        }

        return SessionLookup.Run;
    }

    /// <summary>
    /// Records the response to a command that <see cref="Find"/> allowed to run, and opens the session if it is new.
    /// </summary>
    public void Record(
        SessionStamp stamp, string owner, ulong fingerprint, LogIndex index, in CommandResult result,
        ref StateHash hash, ulong authRevision)
    {
        // Look the session up again, because the command that just ran may have expired it.
        var slot = FindOrOpen(stamp, owner, index, ref hash);
        var detail = ResultCodec.Encode(result.Detail, out var isDropped);
        var response = new RecordedResponse
        {
            Sequence = stamp.Sequence,
            Fingerprint = fingerprint,
            Revision = result.Revision,
            Count = result.Count,
            Status = result.Status,
            IsDetailDropped = isDropped,
            Detail = detail,
            AuthRevision = (uint)authRevision,
        };
        Insert(slot, response);
        DropBelowWindow(slot);
        hash.Add((ulong)stamp.Client, (ulong)(stamp.Client >> 64));
        hash.Add(stamp.Sequence, fingerprint);

        // One session's responses always fit the limit, so the loop ends without evicting the current session.
        while (_recordedBytes > _options.RecordedBytesMax)
        {
            DropOldest(Largest(static holder => holder.SessionBytes, spared: slot), ref hash);
        }
    }

    /// <summary>
    /// Creates the client's session if it does not exist, but caches no response. This is used for a refused command,
    /// so that a retry of the command is executed.
    /// </summary>
    public void Open(SessionStamp stamp, string owner, LogIndex index, ref StateHash hash)
    {
        FindOrOpen(stamp, owner, index, ref hash);
        hash.Add((ulong)stamp.Client, (ulong)(stamp.Client >> 64));
    }

    /// <summary>Drops the sessions last used before a log index.</summary>
    /// <param name="isFair">Whether to spare users whose sessions take less memory than the average.</param>
    /// <returns>The number of dropped sessions.</returns>
    public long Expire(ulong lastUsedBefore, bool isFair, ref StateHash hash)
    {
        var before = Count;
        var average = Bytes / Math.Max(1, _holders.All.Count(static holder => holder.Sessions > 0));
        foreach (var holder in Array.FindAll(_holders.All, holder => !isFair || holder.SessionBytes >= average))
        {
            while (holder.Sessions > 0 && _sessions[holder.OldestSession].LastUsed < lastUsedBefore)
            {
                DropOldest(holder, ref hash);
            }
        }

        return before - Count;
    }

    /// <summary>The slot of a client's session; null if there is none.</summary>
    public int? SlotOf(UInt128 client) => _slots.TryGetValue(client, out var slot) ? slot : null;

    public ref readonly Session At(int slot) => ref _sessions[slot];

    /// <summary>The response recorded under a sequence number; null if there is none.</summary>
    public RecordedResponse? ResponseOf(UInt128 client, ulong sequence)
    {
        var position = SlotOf(client) is { } slot ? _sessions[slot].FirstResponse : None;
        while (position != None && _responses[position].Sequence != sequence)
        {
            position = _responses[position].Next;
        }

        return position == None ? null : _responses[position];
    }

    /// <summary>Copies the sessions, so that a snapshot can be written while further commands are applied.</summary>
    public SessionCapture Capture() => new(_sessions.Copy(), _responses.Copy());

    public void Clear()
    {
        _slots.Clear();
        _sessions = new SlotArray<Session>();
        _responses = new SlotArray<RecordedResponse>();
        _lastLoaded = 0;
        _recordedBytes = 0;
    }

    /// <summary>Loads one stored session. Sessions must be loaded in order of their last use.</summary>
    /// <returns>The session's slot; null if it is out of order, a duplicate, or beyond the session limit.</returns>
    public int? TryLoad(UInt128 client, ulong highest, ulong lastUsed, string owner)
    {
        var isInOrder = Count == 0 || _lastLoaded < lastUsed;
        if (!isInOrder || _slots.Count == _options.SessionsMax || _slots.ContainsKey(client))
        {
            return null;
        }

        _lastLoaded = lastUsed;
        var slot = Open(client, owner, lastUsed);
        _sessions[slot].Highest = highest;
        return slot;
    }

    /// <summary>Loads one response of a session. Responses must arrive in sequence order.</summary>
    /// <returns>
    /// False if the sequence number is out of order or outside the session's window, or the responses exceed their size
    /// limit.
    /// </returns>
    public bool TryLoad(int slot, in RecordedResponse response)
    {
        ref var session = ref _sessions[slot];
        var last = session.LastResponse == None ? 0 : _responses[session.LastResponse].Sequence;
        if (response.Sequence <= last || response.Sequence > session.Highest
            || session.Highest - response.Sequence >= (ulong)_options.AnswersPerSessionMax)
        {
            return false;
        }

        Insert(slot, response);
        return _recordedBytes <= _options.RecordedBytesMax;
    }

    private int FindOrOpen(SessionStamp stamp, string owner, LogIndex index, ref StateHash hash)
    {
        if (_slots.TryGetValue(stamp.Client, out var slot))
        {
            return slot;
        }

        if (_slots.Count == _options.SessionsMax)
        {
            DropOldest(Largest(static holder => holder.Sessions, spared: None), ref hash);
        }

        return Open(stamp.Client, owner, index.Value);
    }

    /// <summary>
    /// Chooses the user whose oldest session will be evicted: the user with the highest <paramref name="measure"/>, or
    /// the first such user in a tie. Skips a user whose only session is in the slot <paramref name="spared"/>.
    /// </summary>
    private Holder Largest(Func<Holder, long> measure, int spared)
    {
        Holder? largest = null;
        foreach (var holder in _holders.All)
        {
            var hasOther = holder.Sessions > 0 && holder.OldestSession != spared;
            largest = hasOther && (largest is null || measure(holder) > measure(largest)) ? holder : largest;
        }

        return largest ?? throw new InvariantException("A session is dropped only when there is one.");
    }

    private int Open(UInt128 client, string owner, ulong index)
    {
        var slot = _sessions.Take(_options.SessionsMax);
        _sessions[slot] = new Session
        {
            Client = client,
            LastUsed = index,
            Owner = _holders.Get(owner),
            FirstResponse = None,
            LastResponse = None,
        };
        _slots.Add(client, slot);
        Changed?.Sessions.Add(client);
        _sessions[slot].Owner.Sessions++;
        _sessions[slot].Owner.SessionBytes += BytesPerSession;
        Link(slot);
        return slot;
    }

    private void Use(int slot, ulong index)
    {
        ref var session = ref _sessions[slot];
        session.LastUsed = index;
        Changed?.Sessions.Add(session.Client);
        Unlink(slot);
        Link(slot);
    }

    private void Link(int slot)
    {
        ref var session = ref _sessions[slot];
        session.Older = session.Owner.NewestSession;
        session.Newer = None;
        if (session.Older == None)
        {
            session.Owner.OldestSession = slot;
        }
        else
        {
            _sessions[session.Older].Newer = slot;
        }

        session.Owner.NewestSession = slot;
    }

    private void Unlink(int slot)
    {
        ref var session = ref _sessions[slot];
        if (session.Older == None)
        {
            session.Owner.OldestSession = session.Newer;
        }
        else
        {
            _sessions[session.Older].Newer = session.Newer;
        }

        if (session.Newer == None)
        {
            session.Owner.NewestSession = session.Older;
        }
        else
        {
            _sessions[session.Newer].Older = session.Older;
        }
    }

    private void DropOldest(Holder holder, ref StateHash hash)
    {
        var slot = holder.OldestSession;
        var client = _sessions[slot].Client;
        while (_sessions[slot].FirstResponse != None)
        {
            DropFirstResponse(slot);
        }

        Unlink(slot);
        _slots.Remove(client);
        Changed?.Sessions.Add(client);
        holder.Sessions--;
        holder.SessionBytes -= BytesPerSession;
        _sessions[slot] = default;
        _sessions.Release(slot);
        hash.Add((ulong)client, (ulong)(client >> 64));
    }

    /// <summary>Inserts a response in sequence order. Usually it has the highest number and is appended.</summary>
    private void Insert(int slot, in RecordedResponse response)
    {
        var added = _responses.Take(int.MaxValue); // No limit on slots: RecordedBytesMax bounds the responses.
        ref var session = ref _sessions[slot];
        var before = session.LastResponse;
        if (before != None && _responses[before].Sequence > response.Sequence)
        {
            before = None;
            for (var i = session.FirstResponse; _responses[i].Sequence < response.Sequence; i = _responses[i].Next)
            {
                before = i;
            }
        }

        var after = before == None ? session.FirstResponse : _responses[before].Next;
        _responses[added] = response with { Next = after };
        if (before == None)
        {
            session.FirstResponse = added;
        }
        else
        {
            _responses[before].Next = added;
        }

        if (after == None)
        {
            session.LastResponse = added;
        }

        session.Highest = Math.Max(session.Highest, response.Sequence);
        Changed?.Responses.Add((session.Client, response.Sequence));
        Charge(session.Owner, ResponseBytes + (response.Detail?.Length ?? 0));
    }

    private void Charge(Holder holder, long bytes)
    {
        _recordedBytes += bytes;
        holder.SessionBytes += bytes;
    }

    private void DropBelowWindow(int slot)
    {
        ref var session = ref _sessions[slot];
        while (session.Highest - _responses[session.FirstResponse].Sequence >= (ulong)_options.AnswersPerSessionMax)
        {
            DropFirstResponse(slot);
        }
    }

    private void DropFirstResponse(int slot)
    {
        ref var session = ref _sessions[slot];
        var dropped = session.FirstResponse;
        Changed?.Responses.Add((session.Client, _responses[dropped].Sequence));
        Charge(session.Owner, -ResponseBytes - (_responses[dropped].Detail?.Length ?? 0));
        session.FirstResponse = _responses[dropped].Next;
        if (session.FirstResponse == None)
        {
            session.LastResponse = None;
        }

        _responses[dropped] = default; // Lets the garbage collector free the response's Detail array.
        _responses.Release(dropped);
    }

    /// <summary>A client session, which takes 64 bytes. In a free slot, <c>Owner</c> is null.</summary>
    [StructLayout(LayoutKind.Auto)]
    internal struct Session
    {
        public UInt128 Client;
        public ulong Highest;
        public ulong LastUsed;
        public Holder Owner;
        public int Older;
        public int Newer;
        public int FirstResponse;
        public int LastResponse;
    }

    /// <summary>A response cached for retries. It takes 56 bytes, plus the size of its <c>Detail</c> array.</summary>
    [StructLayout(LayoutKind.Auto)]
    internal record struct RecordedResponse
    {
        public ulong Sequence;
        public ulong Fingerprint;
        public long Revision;
        public long Count;
        public byte[]? Detail;
        public int Next;

        /// <summary>
        /// The low 32 bits of the auth revision (the version of the users and roles) when the response was cached. It
        /// is 0 for a response that was loaded from storage.
        /// </summary>
        public uint AuthRevision;

        public CommandStatus Status;
        public bool IsDetailDropped;

        public readonly CommandResult ToResult() =>
            new(Status, Revision, Count, ResultCodec.Decode(Detail)) { IsDetailDropped = IsDetailDropped };
    }
}
