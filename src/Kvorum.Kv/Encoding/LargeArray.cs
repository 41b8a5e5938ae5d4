using System.Buffers;

namespace Kvorum;

/// <summary>Allocates what may be as large as a value. Compiled into each project that does so.</summary>
/// <remarks>
/// Under a heap limit, .NET 10 can refuse a large array while a third of the heap is free: regions that held small
/// objects stay committed, and count against the limit until an aggressive collection returns them.
/// </remarks>
internal static class LargeArray
{
    private const int RetriesMax = 4;

    /// <summary>Its content is undefined.</summary>
    public static byte[] Allocate(int length) =>
        Retry(static bytes => GC.AllocateUninitializedArray<byte>(bytes), length);

    public static byte[] Zeroed(long length) => Retry(static bytes => new byte[bytes], length);

    /// <summary>From the shared pool.</summary>
    public static byte[] Rent(int length) => Retry(static bytes => ArrayPool<byte>.Shared.Rent(bytes), length);

    public static byte[] Copy(ReadOnlySpan<byte> bytes) => Retry(static source => source.ToArray(), bytes);

    /// <param name="allocate">Has no effect but its result.</param>
    public static TResult Retry<TState, TResult>(Func<TState, TResult> allocate, TState state)
        where TState : allows ref struct
    {
        for (var retries = 0; ; retries++)
        {
            try
            {
                return allocate(state);
            }
            catch (OutOfMemoryException) when (retries < RetriesMax)
            {
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
            }
        }
    }
}
