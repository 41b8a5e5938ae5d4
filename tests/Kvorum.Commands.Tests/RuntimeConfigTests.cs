using System.Text.Json;

namespace Kvorum.Commands.Tests;

public sealed class RuntimeConfigTests
{
    /// <summary>No later runtime exists to start the program on, so this test reads the setting.</summary>
    [Fact]
    public void The_program_may_start_on_a_later_major_version_of_dotnet()
    {
        var config = File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "kvorum.runtimeconfig.json"));
        var options = JsonElement.Parse(config).GetProperty("runtimeOptions");
        Assert.Equal("Major", options.GetProperty("rollForward").GetString());
    }
}
