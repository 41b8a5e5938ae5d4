namespace Kvorum.Cli.Completion;

/// <summary>
/// The shell completion scripts. Each script gets its suggestions by running the program with the <c>[suggest]</c>
/// directive and the typed line, so it works with any installed version. If there are no suggestions, the shell
/// completes file names.
/// </summary>
internal static class CompletionScripts
{
    public const string Bash = """
        _kvorum() {
            local current="${COMP_WORDS[COMP_CWORD]}" program="${COMP_WORDS[0]}" line found
            line="kvorum${COMP_LINE:${#program}:$((COMP_POINT - ${#program}))}"
            found="$("${program/#\~/$HOME}" "[suggest:${#line}]" "$line" 2> /dev/null)"
            [[ $current == -* ]] || found="$(grep -v '^-' <<< "$found")"
            COMPREPLY=($(compgen -W "$found" -- "$current"))
        }
        complete -o default -F _kvorum kvorum
        """;

    public const string Zsh = """
        #compdef kvorum
        _kvorum() {
            local program="${words[1]/#\~/$HOME}" line="kvorum ${(j: :)words[2,CURRENT]}"
            local -a found
            found=("${(@f)$("$program" "[suggest:${#line}]" "$line" 2> /dev/null)}")
            [[ ${words[CURRENT]} == -* ]] || found=("${(@)found:#-*}")
            found=("${(@)found:#}")
            if (( $#found )); then compadd -a found; else _files; fi
        }
        if [[ ${funcstack[1]} == _kvorum ]]; then _kvorum "$@"; else compdef _kvorum kvorum; fi
        """;

    public const string Fish = """
        function __kvorum_complete
            set -l program (commandline -opc)[1]
            set -l typed (commandline -cp | string trim --left)
            set -l line kvorum(string sub --start (math (string length -- $program) + 1) -- $typed)
            set -l found ($program "[suggest:"(string length -- $line)"]" $line 2> /dev/null)
            if not string match --quiet -- '-*' (commandline -ct)
                set found (string match --invert -- '-*' $found)
            end
            if test -n "$found"
                string join \n -- $found
            else
                __fish_complete_path (commandline -ct)
            end
        end
        complete --command kvorum --no-files --arguments '(__kvorum_complete)'
        """;

    public const string PowerShell = """
        Register-ArgumentCompleter -Native -CommandName kvorum -ScriptBlock {
            param($wordToComplete, $commandAst, $cursorPosition)
            $program = $commandAst.CommandElements[0].Extent.Text
            $typed = $cursorPosition - $commandAst.Extent.StartOffset - $program.Length
            $line = 'kvorum' + $commandAst.Extent.Text.Substring($program.Length).PadRight($typed).Substring(0, $typed)
            & $program "[suggest:$($line.Length)]" $line 2> $null |
                Where-Object { $_ -like "$wordToComplete*" -and ($wordToComplete -like '-*' -or $_ -notlike '-*') } |
                ForEach-Object { [System.Management.Automation.CompletionResult]::new($_, $_, 'ParameterValue', $_) }
        }
        """;
}
