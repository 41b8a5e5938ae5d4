namespace Kvorum.SystemTests.Commands;

/// <summary>The scripts of 'completion', in the shells that are there; those not installed are skipped.</summary>
[Trait("Campaign", "sample")]
public sealed class CompletionTests
{
    private const string Bash = """
        eval "$(kvorum completion bash)"
        try() {
            COMP_LINE=$1 COMP_POINT=${#1} COMP_WORDS=($1)
            [[ $1 != *' ' ]] || COMP_WORDS+=('')
            COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
            _kvorum
            echo "${COMPREPLY[@]}"
        }
        """;

    /// <summary>Without a terminal there is no line to edit: what zsh's own functions are given is looked at.</summary>
    private const string Zsh = """
        compdef() { : }
        _files() { print }
        compadd() { print -r -- "${(P)2}" }
        source <(kvorum completion zsh)
        try() { words=(${=1}); [[ $1 != *' ' ]] || words+=(''); CURRENT=$#words; _kvorum }
        """;

    private const string Fish = """
        kvorum completion fish | source
        function try; echo (complete --do-complete $argv[1]); end
        """;

    private const string Tries = """
        try 'kvorum snap'
        try 'kvorum lease '
        try 'kvorum get a --keys'
        try 'kvorum get a --output '
        """;

    [Theory]
    [InlineData("bash", Bash)]
    [InlineData("zsh", Zsh)]
    [InlineData("fish", Fish)]
    public async Task A_shell_completes_commands_options_and_their_values(string shell, string script)
    {
        var path = Environment.GetEnvironmentVariable("PATH") ?? "";
        Assert.SkipUnless(
            path.Split(Path.PathSeparator).Any(folder => File.Exists(Path.Combine(folder, shell))),
            $"{shell} is not installed: its completion is not tried.");
        using var process = KvorumProcess.Start(
            shell,
            ["-c", $"{script}\n{Tries}"],
            new Dictionary<string, string>
            {
                ["PATH"] = $"{Path.GetDirectoryName(KvorumProcess.Binary)}{Path.PathSeparator}{path}",
            });
        Assert.Equal(0, await process.WaitForExitAsync(Wait.Usual));
        Assert.Equal("snapshot\ngrant keep-alive list revoke show\n--keys-only\njson simple table", process.Output);
    }

    [Fact]
    public async Task An_unknown_shell_is_refused_and_that_of_PowerShell_is_a_script()
    {
        using var unknown = await KvorumProcess.RunAsync(["completion", "csh"]);
        Assert.Equal(2, unknown.ExitCode);
        using var known = await KvorumProcess.RunAsync(["completion", "pwsh"]);
        Assert.StartsWith("Register-ArgumentCompleter -Native", known.Output, StringComparison.Ordinal);
    }
}
