using System.Security.Cryptography;
using System.Text;

namespace Kvorum.SystemTests.Identity;

/// <summary>A breadth-first search of the identity model, so that each violation comes with a shortest trace.</summary>
/// <param name="depth">The most steps in a sequence. A wait follows each sequence, and does not count.</param>
/// <param name="accidentsMax">The most steps in a sequence that replace a disk or force a cluster.</param>
/// <param name="procedureDepth">The procedures are run after every sequence of up to this length.</param>
internal sealed class Search(int depth, int accidentsMax, int procedureDepth)
{
    public long States { get; private set; }

    public IEnumerable<Violation> Run(ModelSetup setup)
    {
        HashSet<(Guid, int)> seen = [];
        HashSet<Guid> recovered = [];
        Queue<World> queue = new([Operator.Begin(setup)]);
        while (queue.TryDequeue(out var before))
        {
            var accidents = before.Trace.Count(step => step.IsAccident);
            foreach (var step in before.Steps().Where(step => !step.IsAccident || accidents < accidentsMax))
            {
                var world = before.After(step);
                if (!seen.Add((Fingerprint(world), accidents + (step.IsAccident ? 1 : 0))))
                {
                    continue;
                }

                States++;
                var settled = world.After(Act.Wait);
                var runsProcedures = settled.Violation is null && world.Trace.Count <= procedureDepth
                    && recovered.Add(Fingerprint(settled));
                var ends = runsProcedures ? settled.AfterProcedures() : [settled];
                foreach (var violation in ends.Select(end => end.Violation).OfType<Violation>())
                {
                    yield return violation;
                }

                if (world.Violation is null && world.Trace.Count < depth)
                {
                    queue.Enqueue(world);
                }
            }
        }
    }

    private static Guid Fingerprint(World world) =>
        new(SHA256.HashData(Encoding.ASCII.GetBytes(world.Key)).AsSpan(0, 16));
}
