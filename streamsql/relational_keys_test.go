package streamsql_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamtest"
)

const films = `CREATE TABLE film (film_id int PRIMARY KEY, title text, rate numeric) WITH (topic = 'film');
	CREATE TABLE film_category (film_id int, category_id bigint, PRIMARY KEY (film_id, category_id)) WITH (topic = 'film_category');
	CREATE TABLE category (category_id int PRIMARY KEY, name text) WITH (topic = 'category');`

// startFilms returns a job whose film has two categories, and has been renamed.
func startFilms(t *testing.T, query string) job {
	j := start(t, topology(t, films+view+query), streamtest.Partitions(3))
	j.put("film", "1", `{"film_id":1,"title":"Zulu","rate":1.0}`)
	j.put("category", "7", `{"category_id":7,"name":"Drama"}`)
	j.put("category", "8", `{"category_id":8,"name":"War"}`)
	j.put("film_category", "[1,7]", `{"film_id":1,"category_id":7}`)
	j.put("film_category", "[1,8]", `{"film_id":1,"category_id":8}`)
	j.put("film", "1", `{"film_id":1,"title":"Alamo","rate":1.00}`)
	return j
}

func TestViewOfJunctionTableHasItsKeyInAnyOrderOfJoins(t *testing.T) {
	for _, from := range []string{
		"film JOIN film_category USING (film_id) JOIN category USING (category_id)",
		"film_category LEFT JOIN film USING (film_id) LEFT JOIN category USING (category_id)",
		"category JOIN film_category USING (category_id) JOIN film USING (film_id)",
	} {
		j := startFilms(t, "SELECT film_id, category_id, title, name FROM "+from)
		j.put("film_category", "[1,7]", "")
		require.Equal(t, map[string]string{"[1,8]": `{"film_id":1,"category_id":8,"title":"Alamo","name":"War"}`}, j.latest(), from)
	}
}

func TestGroupByPrimaryKeyKeepsThatKey(t *testing.T) {
	for _, key := range []string{"film_id", "f.film_id", "c.film_id"} {
		j := startFilms(t, "SELECT film_id, title, rate, count(*) FROM film f JOIN film_category c USING (film_id) "+
			"JOIN category USING (category_id) GROUP BY "+key)
		require.Equal(t, map[string]string{"1": `{"film_id":1,"title":"Alamo","rate":1.00,"count":2}`}, j.latest(), key)
	}
}
