using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Client.Tests;

public sealed class ConnectionStringTests
{
    [Theory]
    [InlineData("http://a:1,b:2")]
    [InlineData("Endpoints=a:1, b:2;")]
    [InlineData(" ENDPOINTS = a:1,b:2 \r\n")]
    [InlineData("\"Endpoints=a:1,b:2;Tls=False\"")]
    [InlineData("'a:1,b:2'")]
    [InlineData("a:1,b:2;\r\nUser=;Password=")]
    public void Every_spelling_gives_the_same_options(string text)
    {
        var options = KvorumClientOptions.Parse(text);

        Assert.Equal([new Uri("http://a:1"), new Uri("http://b:2")], options.Endpoints);
        Assert.Equal((null, null, null), (options.User, options.Password, options.Tls));
        Assert.Equal(TimeSpan.FromSeconds(5), options.Timeout);
    }

    [Theory]
    [InlineData("a:1")]
    [InlineData("https://a:1,http://127.0.0.1:2")]
    [InlineData("dns+http://a:1")]
    public void Plaintext_beside_tls_must_be_asked_for(string endpoints)
    {
        var mixed = new KvorumClientOptions { Endpoints = KvorumClientOptions.ParseEndpoints(endpoints), Tls = new() };
        var text = $"{string.Join(',', mixed.Endpoints)};Tls=true";

        Assert.Contains("AllowsPlaintext", Assert.Throws<ArgumentException>(() => new KvorumClient(mixed)).Message);
        Assert.Contains("AllowsPlaintext", Assert.Throws<ArgumentException>(() => new KvorumClient(text)).Message);
        new KvorumClient(mixed with { AllowsPlaintext = true }).Dispose();
        new KvorumClient($"{text};AllowsPlaintext=true").Dispose();
    }

    [Theory]
    [InlineData("a:1", true)]
    [InlineData("a:1;refusesChangedValues=false", false)]
    public void Changed_values_are_refused_unless_the_string_allows_them(string text, bool refuses) =>
        Assert.Equal(refuses, ClusterAddress.Parse(text).RefusesChangedValues);

    [Fact]
    public void A_quoted_password_is_kept_whole_and_tls_changes_the_default_scheme()
    {
        var options = KvorumClientOptions.Parse(""""a:1;user=Åsa;password=" p;=""ß""";tls=true;PingInterval=3"""");

        Assert.Equal(("Åsa", " p;=\"ß\""), (options.User, options.Password));
        Assert.Equal([new Uri("https://a:1")], options.Endpoints);
        Assert.Equal(TimeSpan.FromSeconds(3), options.PingInterval);
    }

    [Theory]
    [InlineData("90")]
    [InlineData("90 S")]
    [InlineData("90000ms")]
    [InlineData("1.5m")]
    [InlineData("00:01:30")]
    public void A_duration_is_in_seconds_unless_it_has_a_unit(string text) =>
        Assert.Equal(TimeSpan.FromSeconds(90), KvorumClientOptions.Parse($"a:1;Timeout={text}").Timeout);

    [Theory]
    [InlineData("", "Endpoints: expected at least one URL")]
    [InlineData("ftp://a:1", "Endpoints: expected URLs")]
    [InlineData("a:1,password=secret", "Unknown key 'a:1,password'")]
    [InlineData("Endpoints=a:1,password=secret", "Endpoints: expected only URLs")]
    [InlineData("http://me:secret@a:1", "Endpoints: expected only URLs")]
    [InlineData("http://a:1;Tls=true", "Endpoints: expected https://")]
    [InlineData("a:1;Pasword=secret", "Unknown key 'pasword'")]
    [InlineData("a:1;Password=secret", "User, Password:")]
    [InlineData("a:1;User=me;Password=top;secret", "Quote a value")]
    [InlineData("a:1;User=me;Password=top;secret;Timeout=5", "Quote a value")]
    [InlineData("a:1;User=me;Password=top;secret=1", "Quote a value")]
    [InlineData("a:1;Tls=true,User=me,Password=secret", "Tls: expected one value")]
    [InlineData("a:1;Timeout=5s Password=secret", "Timeout: expected one value")]
    [InlineData("a:1;PingInterval=5s,Password=secret", "PingInterval: expected one value")]
    [InlineData("a:1;CaCert=ca.crt,Password=secret", "CaCert: expected an existing file")]
    [InlineData("a:1;Cert=my.crt,Password=secret", "Cert: expected an existing file")]
    [InlineData("a:1;Cert=my.crt;Key=my.key,Password=secret", "Key: expected an existing file")]
    [InlineData("a:1;Tls=yes", "Tls: expected true or false")]
    [InlineData("a:1;Tls=false;CaCert=ca.crt", "Tls: expected true")]
    [InlineData("a:1;CaCert=missing.crt", "CaCert:")]
    [InlineData("a:1;Cert=missing.crt", "Cert:")]
    [InlineData("a:1;Key=my.key", "Cert:")]
    [InlineData("a:1;Timeout=0", "Timeout:")]
    [InlineData("a:1;Timeout=1,5s", "Timeout:")]
    [InlineData("a:1;Timeout=1:30", "Timeout:")]
    [InlineData("a:1;Timeout=1e300", "Timeout:")]
    [InlineData("a:1;PingInterval=10ms", "PingInterval:")]
    [InlineData("a:1;RefusesChangedValues=off", "RefusesChangedValues: expected true or false")]
    public void An_error_names_the_key_and_never_the_password(string text, string expected)
    {
        var error = Assert.Throws<ArgumentException>(() => KvorumClientOptions.Parse(text));

        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", error.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Endpoints=a:1", null)]
    [InlineData("a:1;User=me;Password=secret", "secret")]
    [InlineData("a:1; user = me; password = se@cret", "se@cret")]
    [InlineData("\"a:1\",'a:1'", null)]
    [InlineData("http://me:ignored@a:1/?b=c;d=e", null)]
    public void Every_string_overload_takes_endpoints_or_a_connection_string(string text, string? password)
    {
        using var client = new KvorumClient(text);
        using var services = new ServiceCollection().AddKvorumClient(text).BuildServiceProvider();

        Assert.All([client.Options, services.GetRequiredService<KvorumClient>().Options], options =>
            Assert.Equal(("a:1", password), (options.Endpoints[0].Authority, options.Password)));
        Assert.Single(new ConfigurationBuilder().AddKvorum(text, "shop").Sources);
    }

    [Theory]
    [InlineData("a:1;Pasword=secret")]
    [InlineData("a:1,User=me,Password=secret")]
    public void No_string_overload_quotes_the_password(string text) => Assert.All<Func<object>>(
        [
            () => new KvorumClient(text),
            () => new ServiceCollection().AddKvorumClient(text),
            () => new ConfigurationBuilder().AddKvorum(text, "shop"),
        ],
        call => Assert.DoesNotContain("secret", $"{Assert.Throws<ArgumentException>(call)}", StringComparison.Ordinal));
}
