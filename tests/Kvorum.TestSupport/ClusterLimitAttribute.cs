using System.Reflection;
using System.Runtime.CompilerServices;
using Xunit.v3;

namespace Kvorum.TestSupport;

/// <summary>Limits how many tests run clusters of their own at once, across all test processes of a user.</summary>
/// <remarks>
/// All clusters of a test share one slot, so nobody waits for a slot while holding one. It is held only between Before
/// and After, which xunit always calls in pairs: a test whose setup fails gets neither.
/// </remarks>
[AttributeUsage(AttributeTargets.Assembly)]
public sealed class ClusterLimitAttribute : BeforeAfterTestAttribute
{
    /// <summary>Clusters mostly wait, so more fit than there are cores. The cap limits the open files.</summary>
    private static readonly ClusterSlots Slots = new(
        Path.Combine(Path.GetTempPath(), $"kvorum-cluster-slots-{Environment.UserName}"),
        Math.Min(Environment.ProcessorCount + 3, 8), TimeSpan.FromMinutes(Campaign.Size(sample: 20, full: 600)));

    private static readonly ConditionalWeakTable<object, Claim> ClaimByTest = [];

    /// <summary>Blocks until the running test has a slot. A shared fixture needs none.</summary>
    public static void Enter() => Update(claim => claim.HasCluster = true);

    public override void Before(MethodInfo methodUnderTest, IXunitTest test) => Update(claim => claim.IsRunning = true);

    public override void After(MethodInfo methodUnderTest, IXunitTest test) => Update(claim => claim.IsRunning = false);

    private static void Update(Action<Claim> change)
    {
        if (TestContext.Current.Test is not { } test)
        {
            return;
        }

        var claim = ClaimByTest.GetValue(test, _ => new Claim());
        lock (claim)
        {
            change(claim);
            if (claim is { HasCluster: true, IsRunning: true })
            {
                claim.Slot ??= Slots.Take();
            }
            else
            {
                claim.Slot?.Dispose();
            }
        }
    }

    private sealed class Claim
    {
        public bool HasCluster { get; set; }

        public bool IsRunning { get; set; }

        public IDisposable? Slot { get; set; }
    }
}
