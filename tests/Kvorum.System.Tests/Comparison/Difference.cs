namespace Kvorum.SystemTests.Comparison;

/// <summary>What differs between the two sides of a comparison.</summary>
internal enum Subject
{
    Server,
    Library,
}

/// <summary>A part of a trial whose outcome is worse than with the release.</summary>
internal sealed record Difference(
    string Release, Scene Scene, Subject Subject, Trial Trial, string Part, Outcome Old, Outcome New)
{
    public bool IsDelay => Old.Class == New.Class;

    /// <summary>Equal for differences that probably have one cause.</summary>
    public string Kind =>
        $"{Subject}, {Scene}: {Trial.Client}'s {(Part is Report.Call ? Trial.Call : Part)} "
        + (IsDelay ? $"is {New.Class}, but later than on {Release}" : $"is {New.Class}, and {Old.Class} on {Release}");

    public override string ToString() => $"{Trial}: {Old} -> {New}";
}
