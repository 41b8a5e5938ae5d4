namespace AspireShop;

/// <summary>A customer's shopping cart.</summary>
public interface ICart : IGrainWithStringKey
{
    /// <summary>Adds an item, unless the cart has it.</summary>
    Task AddAsync(string item);

    Task<string[]> ListAsync();
}
