namespace Kvorum.Tidy;

/// <summary>Fails with a list of what is wrong and one sentence on what to do about it.</summary>
internal static class Findings
{
    public static void MustBeEmpty(IReadOnlyCollection<string> findings, string whatToDo)
    {
        if (findings.Count > 0)
        {
            Assert.Fail(string.Join(Environment.NewLine, findings.Select(finding => "  " + finding).Prepend(whatToDo)));
        }
    }
}
