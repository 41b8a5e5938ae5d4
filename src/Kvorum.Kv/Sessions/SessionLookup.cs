namespace Kvorum.Kv;

/// <summary>The outcome of looking up a command in the session table before it runs.</summary>
internal enum SessionLookup
{
    /// <summary>The command is new: run it, then record its response.</summary>
    Run,

    /// <summary>
    /// The command is a duplicate or is refused. Do not run it; return the result that the session lookup provided.
    /// </summary>
    Decided,
}
