from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("shop", "0001_initial")]
    operations = [
        migrations.AlterField("Customer", "name", models.CharField(max_length=40, unique=True)),
        migrations.AddField("Order", "paid", models.BooleanField(default=False)),
    ]
