namespace Kvorum.SystemTests.Released;

public sealed class InterfaceNamesTests
{
    [Theory]
    [InlineData("""{"health":{"problems":[{"code":"slow-disk"}]}}""", ".health.problems[]")]
    [InlineData("""{"health":{"problems":[{"code":"no-leader"}]}}""", ".health.problems[].code:string")]
    [InlineData("""{"health":{"notes":[{"code":"slow-disk"}]}}""", ".health.notes[].code:string")]
    [InlineData("""{"health":{"disk":{"full_in_seconds":1}}}""", ".health.disk")]
    [InlineData("""[{"problems":["disk-filling"]}]""", "[].problems[]")]
    [InlineData("""[{"problems":["disk-filling","no-leader"]}]""", "[].problems[]:string")]
    public void Only_what_a_busy_disk_adds_is_left_out(string output, string name) =>
        Assert.Equal([name], InterfaceNames.Of(output));
}
