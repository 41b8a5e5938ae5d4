namespace Kvorum.Raft;

/// <summary>Decides how many commands a follower sends in one <see cref="ForwardProposals"/> message.</summary>
internal static class ForwardBatch
{
    /// <summary>Counts the leading commands that fit in the limit. The first always counts, even if larger.</summary>
    public static int CountFitting(ReadOnlySpan<ReadOnlyMemory<byte>> commands, int bytesMax)
    {
        var count = 1;
        var bytes = commands[0].Length;
        while (count < commands.Length && bytes + commands[count].Length <= bytesMax)
        {
            bytes += commands[count].Length;
            count++;
        }

        return count;
    }
}
