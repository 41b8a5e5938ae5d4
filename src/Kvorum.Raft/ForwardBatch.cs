namespace Kvorum.Raft;

/// <summary>Decides how many commands a follower sends in one <see cref="ForwardProposals"/> message.</summary>
internal static class ForwardBatch
{
    /// <summary>
    /// Returns how many commands from the start of the list fit in <c>bytesMax</c>. The first command is always
    /// included, even if it exceeds the limit on its own.
    /// </summary>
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
