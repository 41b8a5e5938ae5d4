namespace Kvorum.Node.Tests;

public sealed class ClusterSlotsTests
{
    [Fact]
    public void Only_as_many_slots_as_the_limit_are_held_at_once()
    {
        using var folder = new TemporaryDirectory();
        using var first = Take();
        using (Take())
        {
            Assert.Throws<TimeoutException>(Take);
        }

        using var third = Take();

        // The instances share nothing but the folder, like processes.
        IDisposable Take() => new ClusterSlots(folder.Path, count: 2, TimeSpan.Zero).Take();
    }
}
