namespace Kvorum.SystemTests.Mistakes;

/// <summary>Ways to lose the majority, for each of which <c>doctor</c> advises another step.</summary>
internal static class QuorumMistakes
{
    public static Mistake[] Rows =>
    [
        new("quorum: two members are stopped together", s => s.All[1..].StopAsync())
        {
            Finding = "^no-quorum.*only local reads work", Advice = "Restart 1 of n[23], n[23] with the same data",
            Correct = async s =>
            {
                s.N2.Start();
                await s.Deployment.ServingAsync();
                s.N3.Start();
            },
        },

        new("quorum: two machines are scrapped without a removal", async s =>
        {
            await s.HoldWritesAsync();
            Array.ForEach(s.All[1..], member => member.Destroy());
        })
        {
            Finding = "^no-quorum", Advice = "back up n1 .*snapshot save FILE --local.*snapshot restore",
            Correct = async s =>
            {
                await s.SaveAsync(isLocal: true);
                s.Workload.AllowLossSince(s.Workload.Position + 1);
                await s.RestoreAsync(s.All);
            },
        },

        new("quorum: the power fails, and only one machine returns", async s =>
        {
            await s.HoldWritesAsync();
            s.N1.Process.Kill();
            Array.ForEach(s.All[1..], member => member.Destroy());
            s.N1.Start();
        })
        {
            Finding = "^no-quorum(?!.*snapshot save).*Writes and reads fail",
            Advice = "start n1 once with --force-new-cluster.*--join",
            Correct = s => s.RebuildFromN1Async(),
        },
    ];
}
