using System.Buffers.Binary;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Kvorum.Server.Input;
using Kvorum.Server.Load;
using Kvorum.Server.Security;
using Microsoft.Extensions.Logging;
using Bcrypt = BCrypt.Net.BCrypt;

namespace Kvorum.Server.Auth;

/// <summary>Hashes and verifies passwords, remembers correct ones, and slows down guessing.</summary>
internal sealed partial class Passwords(int cost, ILogger logger, TimeProvider time)
{
    /// <summary>The maximum password length; bcrypt ignores any further bytes.</summary>
    public const int BytesMax = 72;

    /// <summary>The maximum number of cached checks, of about 100 bytes each.</summary>
    private const int RememberedMax = 16_384;

    /// <summary>
    /// The number of rate-limit buckets for real users. Unknown names have a separate set, so that invented names
    /// cannot lock out real users.
    /// </summary>
    private const int Buckets = 4_096;

    // Failed attempts are rate-limited by a leaky bucket per address and user name, which allows a burst of ten and
    // then two per second.
    private static readonly TimeSpan FailureCost = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan Allowance = 10 * FailureCost;
    private static readonly TimeSpan DelayMax = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly HashQueue _queue = new();
    private readonly LogThrottle _emptyLogins = new(time);
    private readonly long _createdAt = time.GetTimestamp();
    private readonly TimeSpan[] _bucketsEmptyAt = new TimeSpan[2 * Buckets];
    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);

    /// <summary>
    /// The password checks that are running or have succeeded. The dictionary's key is a keyed hash of the user name,
    /// the stored password hash and the supplied password.
    /// </summary>
    private readonly Dictionary<UInt128, Task<bool>> _checks = [];

    [GeneratedRegex(@"^\$2[aby]\$(0[4-9]|[12][0-9]|3[01])\$[./A-Za-z0-9]{53}\z")]
    public static partial Regex HashFormat();

    /// <exception cref="ArgumentException">The password is too long.</exception>
    public Task<string> HashAsync(string password, IPAddress? address) =>
        Encoding.UTF8.GetByteCount(password) <= BytesMax
            ? _queue.RunAsync(ClientSource.Of(address), () => Bcrypt.HashPassword(password, cost))
            : throw new ArgumentException($"bcrypt: password length exceeds {BytesMax} bytes");

    /// <param name="hash">
    /// The stored password hash; null for an unknown user. Rejecting an unknown user takes as long as rejecting a wrong
    /// password.
    /// </param>
    /// <exception cref="CallerRefusedException">There were too many attempts; the password was not checked.</exception>
    public Task<bool> VerifyAsync(string name, string? hash, string password, IPAddress? address)
    {
        if (name.Length + password.Length > Credentials.LengthMax)
        {
            return Task.FromResult(false);
        }

        var source = ClientSource.Of(address);
        var bucket = (uint)HashCode.Combine(source, name) % Buckets + (hash is null ? Buckets : 0);
        var id = BinaryPrimitives.ReadUInt128BigEndian(
            HMACSHA256.HashData(_key, Encoding.UTF8.GetBytes($"{hash}:{name.Length}:{name}{password}")));
        lock (_lock)
        {
            // Apply the rate limit before the cache lookup. Otherwise a cached correct password would pass while wrong
            // ones were refused, so an attacker could test guesses at full speed.
            var now = time.GetElapsedTime(_createdAt);
            var level = _bucketsEmptyAt[bucket] > now ? _bucketsEmptyAt[bucket] - now : TimeSpan.Zero;
            if (level > Allowance + DelayMax)
            {
                throw new CallerRefusedException(Refusal.TooManyLogins);
            }

            if (!_checks.TryGetValue(id, out var check) || check is { IsFaulted: true })
            {
                if (_checks.Count >= RememberedMax)
                {
                    _checks.Clear();
                }

                // Count the attempt as a failure before checking the password, so that parallel guesses are
                // rate-limited too. If the password is correct, the failure is subtracted again.
                _bucketsEmptyAt[bucket] = now + level + FailureCost;
                check = CheckAsync(level > Allowance ? level - Allowance : TimeSpan.Zero);
                _checks[id] = check;
            }

            return check;
        }

        async Task<bool> CheckAsync(TimeSpan delay)
        {
            await Task.Delay(delay, time).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            var isCorrect = await _queue.RunAsync(source, () => Admits(name, hash, password)).ConfigureAwait(false);
            lock (_lock)
            {
                if (isCorrect)
                {
                    _bucketsEmptyAt[bucket] -= FailureCost;
                }
                else
                {
                    _checks.Remove(id);
                }
            }

            return isCorrect;
        }
    }

    /// <summary>etcd and release 0.2 stored the hash of an empty password, which must admit nobody.</summary>
    private bool Admits(string name, string? hash, string password)
    {
        // bcrypt repeats the password with a terminating zero, so zeros have the same hash as an empty password.
        var isEmpty = password.Take(BytesMax).All(letter => letter == '\0');
        var matches = Matches(hash, password);
        if (matches && isEmpty && _emptyLogins.IsWorthLogging(name))
        {
            logger.EmptyPasswordRefused(UserInputText.Escape(name));
        }

        return matches && !isEmpty;
    }

    private bool Matches(string? hash, string password)
    {
        if (hash is not null && HashFormat().IsMatch(hash))
        {
            return Bcrypt.Verify(password, hash);
        }

        _ = Bcrypt.HashPassword(password, cost);
        return false;
    }
}
