package weir;

import java.util.List;

/** The JSON values. They are beans because Blackbird speeds up accessor methods, but not fields. */
public final class Model {
    private Model() {
    }

    public static class Item {
        String sku;
        long quantity;
        long cents;

        public String getSku() { return sku; }
        public void setSku(String value) { sku = value; }
        public long getQuantity() { return quantity; }
        public void setQuantity(long value) { quantity = value; }
        public long getCents() { return cents; }
        public void setCents(long value) { cents = value; }
    }

    public static class Order {
        String id;
        String customer;
        String country;
        String status;
        String email;
        long placed;
        long total;
        List<Item> items;

        public String getId() { return id; }
        public void setId(String value) { id = value; }
        public String getCustomer() { return customer; }
        public void setCustomer(String value) { customer = value; }
        public String getCountry() { return country; }
        public void setCountry(String value) { country = value; }
        public String getStatus() { return status; }
        public void setStatus(String value) { status = value; }
        public String getEmail() { return email; }
        public void setEmail(String value) { email = value; }
        public long getPlaced() { return placed; }
        public void setPlaced(long value) { placed = value; }
        public long getTotal() { return total; }
        public void setTotal(long value) { total = value; }
        public List<Item> getItems() { return items; }
        public void setItems(List<Item> value) { items = value; }
    }

    public static class Revenue {
        long orders;
        long total;

        public long getOrders() { return orders; }
        public void setOrders(long value) { orders = value; }
        public long getTotal() { return total; }
        public void setTotal(long value) { total = value; }
    }

    public static class Customer {
        String name;
        String tier;
        String street;
        String city;
        long since;

        public String getName() { return name; }
        public void setName(String value) { name = value; }
        public String getTier() { return tier; }
        public void setTier(String value) { tier = value; }
        public String getStreet() { return street; }
        public void setStreet(String value) { street = value; }
        public String getCity() { return city; }
        public void setCity(String value) { city = value; }
        public long getSince() { return since; }
        public void setSince(long value) { since = value; }
    }

    public static class Payment {
        String id;
        String order;
        String method;
        long cents;
        long paid;

        public String getId() { return id; }
        public void setId(String value) { id = value; }
        public String getOrder() { return order; }
        public void setOrder(String value) { order = value; }
        public String getMethod() { return method; }
        public void setMethod(String value) { method = value; }
        public long getCents() { return cents; }
        public void setCents(long value) { cents = value; }
        public long getPaid() { return paid; }
        public void setPaid(long value) { paid = value; }
    }

    public record EnrichedOrder(Order order, Customer customer) { }

    public record PaidOrder(Order order, Payment payment) { }
}
