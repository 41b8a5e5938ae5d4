namespace Kvorum.SystemTests.Comparison;

/// <summary>Decides from the noise of a scene's rounds which to repeat, and whether the scene shows anything.</summary>
/// <param name="repeatsMax">How often in a row a noisy round runs again.</param>
internal sealed class NoiseLog(int repeatsMax)
{
    private readonly List<Noise> _rounds = [];
    private int _noisyInARow;

    /// <summary>Whether the scene had to use the outcomes of a noisy round.</summary>
    public bool IsInconclusive { get; private set; }

    /// <summary>Whether the last round must run again. No repetition can save an inconclusive scene.</summary>
    public bool NeedsRepeat => _noisyInARow > 0 && !IsInconclusive;

    public void Add(Noise round)
    {
        _rounds.Add(round);
        _noisyInARow = round.IsTooHigh ? _noisyInARow + 1 : 0;
        IsInconclusive |= _noisyInARow > repeatsMax;
    }

    public override string ToString() =>
        $"Late control calls by round: {string.Join(' ', _rounds.Select(round => $"{100 * round.LateShare:0}%"))}";
}
