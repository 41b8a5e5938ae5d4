using Kvorum.Commands.Migrate;

namespace Kvorum.Commands.Tests;

public sealed class MigrationAdviceTests
{
    [Theory]
    [InlineData(9, 0.5, 9, false)] // Within one second of the countdown.
    [InlineData(9, 0.1, 8, false)]
    [InlineData(9, 3.9, 6, false)]
    [InlineData(0, 5.0, 0, false)] // Expired, and not yet revoked.
    [InlineData(7, 0.5, 9, true)]
    [InlineData(8, 0.1, 9, true)]
    [InlineData(9, 1.1, 9, true)] // Renewed so often that it never counts down.
    [InlineData(9, 8.0, 7, true)]
    public void A_lease_counts_as_renewed_only_if_its_countdown_cannot_explain_it(
        int before, double secondsBetween, int after, bool isRenewed)
    {
        // Each response takes a minute, which proves nothing about the lease.
        var minute = TimeSpan.FromMinutes(1);
        var asked = minute + TimeSpan.FromSeconds(secondsBetween);
        LeaseReading[] later = [new(1, 10, after, asked, asked + minute), new(2, 10, 9, asked, asked + minute)];

        var refusal = MigrationAdvice.OfRenewals([new(1, 10, before, TimeSpan.Zero, minute)], later);

        Assert.Equal(
            isRenewed ? true : null, refusal?.Contains("source: 0000000000000001. ", StringComparison.Ordinal));
    }
}
