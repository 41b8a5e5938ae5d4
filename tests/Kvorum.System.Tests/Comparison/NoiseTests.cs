namespace Kvorum.SystemTests.Comparison;

public sealed class NoiseTests
{
    [Theory]
    [InlineData(100, 0, false)]
    [InlineData(75, 25, false)]
    [InlineData(74, 26, true)]
    [InlineData(0, 0, true)]
    public void Round_is_noisy_unless_three_quarters_of_its_control_calls_are_prompt(int prompt, int late, bool isNoisy)
    {
        Assert.Equal(isNoisy, NoiseOf(prompt, late).IsTooHigh);
    }

    [Theory]
    [InlineData(0, "quiet quiet", false, false)]
    [InlineData(0, "noisy", false, true)]
    [InlineData(0, "noisy quiet", false, true)]
    [InlineData(2, "noisy noisy", true, false)]
    [InlineData(2, "noisy noisy quiet", false, false)]
    [InlineData(2, "noisy noisy quiet noisy", true, false)]
    [InlineData(2, "noisy noisy noisy", false, true)]
    [InlineData(2, "noisy noisy noisy quiet noisy", false, true)]
    public void Noisy_round_is_repeated_and_then_makes_its_scene_inconclusive(
        int repeatsMax, string rounds, bool needsRepeat, bool isInconclusive)
    {
        var log = new NoiseLog(repeatsMax);

        Array.ForEach(rounds.Split(' '), round => log.Add(NoiseOf(prompt: 1, late: round is "noisy" ? 1 : 0)));

        Assert.Equal((needsRepeat, isInconclusive), (log.NeedsRepeat, log.IsInconclusive));
    }

    private static Noise NoiseOf(int prompt, int late) => new(
    [
        .. Enumerable.Repeat(TimeSpan.FromMilliseconds(500), prompt),
        .. Enumerable.Repeat(TimeSpan.FromMilliseconds(501), late),
    ]);
}
