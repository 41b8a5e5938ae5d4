using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Mistakes;

/// <summary>Mistakes with certificates, keys, users and permissions.</summary>
internal static class AccessMistakes
{
    public static Mistake[] Rows => [.. Certificates, .. Users];

    private static Mistake[] Certificates =>
    [
        new("tls: one node stops asking for client certificates", async s =>
        {
            await s.N3.StopAsync();
            s.N3.Omitted = ["--trusted-ca-file", "--client-cert-auth"];
            s.N3.Start();
        })
        {
            Setup = Mistake.Certified with { Auth = AuthKind.Tokens }, Finding = "--trusted-ca-file are admitted by n3",
            Advice = "Give every node the same --trusted-ca-file",
            Correct = s => s.N3.RestartAsync(member => member.Omitted = []),
        },

        new("tls: a revocation list is not copied to one node", s =>
        {
            s.Deployment.Credentials.Revoke(Credentials.Leaver);
            return Task.CompletedTask;
        })
        {
            Setup = Mistake.Certified,
            Configure = (s, member) =>
            {
                var list = s.Deployment.Credentials.Revoke();
                File.Copy(list, s.At("n3.crl"), overwrite: true);
                member.Set($"--client-crl-file={(member.Name == "n3" ? s.At("n3.crl") : list)}");
            },
            Finding = "--client-crl-file are admitted by n3", Advice = "copy that to every node",
            Correct = s =>
            {
                File.Copy(s.Deployment.Credentials.Revoke(Credentials.Leaver), s.At("n3.crl"), overwrite: true);
                return Task.CompletedTask;
            },
        },

        new("tls: the old authority is dropped before the new certificates are installed", async s =>
        {
            s.Deployment.Credentials.Rotation()[2]();

            // Until n1 or n2 has reloaded the file, they are a majority that takes writes.
            await Wait.UntilAsync("n1 or n2 to distrust its peers", Wait.Usual, () =>
                (s.N1.Log + s.N2.Log).Contains("Closed the connection with"));
            await s.N3.StopAsync();
            s.TryStart(s.N3);
        })
        {
            Setup = Mistake.Certified, Warning = "certificate.*--peer-trusted-ca-file",
            Finding = "^no-link", Advice = "check their logs for refused connections",
            Correct = s =>
            {
                s.Deployment.Credentials.Rotation()[1]();
                return Task.CompletedTask;
            },
        },

        new("tls: peers move to it without member update", async s =>
        {
            foreach (var member in s.All)
            {
                await s.Deployment.RestartAsync(member, _ => member.HasPeerTls = true);
            }
        })
        { Setup = Mistake.Certified, Configure = (_, member) => member.HasPeerTls = false },
    ];

    private static Mistake[] Users =>
    [
        new("auth: the JWT key is changed on one node only", s =>
            s.N1.RestartAsync(_ => s.Deployment.Credentials.ChangeJwtKey()))
        { Setup = Mistake.Usual with { Auth = AuthKind.Jwt } },

        new("auth: root is deleted", s => s.TryAsync("user", "delete", Credentials.Root))
        { Refusal = "root cannot be deleted" },

        new("auth: reset-root gets another node's directory", async s =>
        {
            await File.WriteAllTextAsync(s.At("password"), "another-password");
            await s.TryOfflineAsync(
                "auth", "reset-root", $"--data-dir={s.N2.DataDir}", $"--endpoints={s.N1.ClientUrl}",
                $"--new-password-file={s.At("password")}");
        })
        { Refusal = "client URL of the node that runs in" },

        new("auth: a permission is granted on a pattern", s =>
            s.TryAsync("role", "grant-permission", Credentials.Application, "read", "shop/*"))
        { Warning = "not a wildcard" },
    ];
}
